// What an operator does when a program stops on purpose, and its error says how to continue.
import type { Stage } from './stage.ts'

/** Streams has state without offsets. Sets them to those of the stop, or to the start of a recreated topic. */
export async function followAdvice(stage: Stage, error: unknown): Promise<void> {
  const { admin, groupId, ledger, members, recorder, traffic } = stage
  // The error of release 0.11 has no reason.
  if (!String(error).includes('but no committed offsets')) return
  recorder.add('observed refusals')

  const { program } = members
  const topics = [
    ...(program.reads ?? 'a'),
    ...(program.kind === 'streams' && program.joins === 'table' ? ['ref'] : [])
  ]
  const repartitions = [...(await admin.listTopics()).keys()]
    .filter((topic) => topic.endsWith('-repartition'))
    .flatMap((topic) => traffic.listPartitions('a').map((each) => ({ ...each, topic })))
  const partitions = [...topics.flatMap((topic) => traffic.listPartitions(topic)), ...repartitions]

  const starts = await admin.listOffsets(partitions.map((each) => ({ ...each, spec: 'earliest' as const })))
  const offsets = [...starts.values()].map(({ topic, partition, offset }) => ({
    topic,
    partition,
    offset: ledger.lastOffsets.get(topic)?.[partition] ?? offset
  }))
  await admin.alterConsumerGroupOffsets(groupId, offsets)
}
