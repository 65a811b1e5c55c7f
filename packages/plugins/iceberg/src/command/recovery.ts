// When an upsert table cannot continue because of a bad or lost record, the command resumes at the topic's newest
// generation. That generation replaces all rows, so the records before it no longer matter.

import { copyReason, errorText, OdradekError } from '@odradek/base'
import { ConfigError, findRecoveryOffsets, formatResnapshot, type LossNote, surveyTopic } from '@odradek/connect'
import { readGenerations } from '../generations/state.ts'
import { type Source, TableOffsets } from '../offsets.ts'
import { loadTable, type SinkEnvironment } from '../sink-environment.ts'
import { type LossOptions, LostRecordsError } from './table-losses.ts'

/** The topic's end offsets at the last loss. They prove that a later generation is intact. */
const LOSS_PROPERTY = 'odradek.last-loss'

interface Failure {
  readonly error: unknown
  readonly table: string
  readonly topic: string
  readonly losses: LossOptions | undefined
}

const isCausedByRecords = (error: unknown): boolean =>
  error instanceof LostRecordsError ||
  error instanceof ConfigError ||
  (error instanceof OdradekError && error.code === 'SERIALIZATION_FAILED')

/** The offsets at which to resume. Throws the failure if the topic has no newer, intact generation. */
export async function recover(environment: SinkEnvironment, failure: Failure): Promise<Map<Source, number>> {
  const { error, topic, losses } = failure
  const { settings, context, world } = environment
  if (!settings.upserts || losses === undefined || context.signal.aborted || !isCausedByRecords(error)) throw error

  const table = await loadTable(environment, failure.table)
  const stored = table && new TableOffsets(table, settings)
  const isShared = stored
    ?.listTopics()
    .keys()
    .some((each) => each !== topic)
  const found = isShared ? undefined : await survey(environment, losses, topic).catch(() => undefined)
  if (found === undefined) throw error

  const { sources, newest, partitions } = found
  const state = table && readGenerations(table.metadata, settings.forTable(table.name).branch)
  const canSwap = state ? state.topic !== undefined || partitions.some(({ first }) => first === 'opening') : newest >= 0
  if (!canSwap) throw error

  const positions = sources.map((source) => stored?.next(source) ?? 0)
  const noted = table?.metadata.properties[LOSS_PROPERTY]
  const offsets = findRecoveryOffsets(found, { positions, note: noted === undefined ? undefined : JSON.parse(noted) })
  const isLoss = error instanceof LostRecordsError
  const skipsFailure = isLoss || offsets?.some((offset, partition) => offset > positions[partition])
  if (offsets !== undefined && skipsFailure && newest > (state?.visible ?? -1)) {
    context.log(
      `${failure.table} resumes at the newest snapshot in ${topic}, because earlier records ${isLoss ? 'are lost' : 'cannot be applied'}`
    )
    return new Map(sources.map((source) => [source, offsets[source.partition]]))
  }

  const advice = `run ${formatResnapshot(topic)}, and then repeat this command`
  if (!isLoss) {
    const message = `${errorText(error)}\nIf you have corrected the source table, ${advice}.`
    throw new OdradekError('CONNECTOR_FAILED', message, { ...copyReason(error), cause: error })
  }

  const note: LossNote = { atMs: world.clock.now(), newest, ends: partitions.map(({ end }) => end) }
  await table?.update(() => [{ action: 'set-properties', updates: { [LOSS_PROPERTY]: JSON.stringify(note) } }])
  const message = `${error.problem}. To recover, ${advice}. To continue without the lost records, add --accept-loss`
  throw new OdradekError('CONNECTOR_FAILED', message, { cause: error })
}

async function survey({ context }: SinkEnvironment, { admin, createConsumer }: LossOptions, topic: string) {
  const { topicId, partitions = [] } = (await admin.describeTopics([topic])).get(topic) ?? {}
  const all = partitions.map((_, partition) => ({ topic, partition }))
  await using consumer = createConsumer()
  const found = await surveyTopic(consumer, all, { signal: context.signal })
  return { ...found, sources: all.map((each): Source => ({ ...each, topicId })) }
}
