// The choices for a Streams application after a failover: keep its copied state, or rebuild the state from the input.
//
// State and committed offsets are copied independently, so nothing proves that they match. Nor can the target prove
// that an input is complete, because a copy starts at offset 0 even if its source had lost records. A reset deletes the
// only surviving state, so it is offered with its conditions, and never prescribed.

import { tryParseJson } from '@odradek/base'
import type { LogRange, LogReader } from '../log-reader.ts'
import { DESCRIPTION_TOPIC, groupStateTopics } from '../streams-topics.ts'

interface Application {
  /** Null if no group or topology description in the target identifies the owner of `stateTopics`. */
  readonly applicationId: string | null
  readonly stateTopics: readonly string[]
  /** The inputs whose copies have lost records. The other inputs may be incomplete too. */
  readonly trimmedInputs: readonly string[]
  /** The outputs that its topology description lists, and the other groups that read them. There may be more. */
  readonly outputs: readonly string[]
  readonly readers: readonly string[]
}

export interface StreamsChoices extends Application {
  /** Each choice, with what it can get wrong. */
  readonly keep: string
  readonly rebuild: string
  /** The reset for a rebuild. */
  readonly command: string
}

interface Target {
  readonly brokers: readonly string[]
  readonly logs: ReadonlyMap<string, readonly LogRange[]>
  readonly groups: readonly { readonly group: string; readonly topic: string }[]
  /** The result of readOutputs. */
  readonly described: ReadonlyMap<string, readonly string[]>
}

const KEEP =
  'Keep the state: start the application without a reset. Records from around the last offset sync may count twice or not at all, and a partition without an offset is counted again from its start. Choose this if you are unsure.'

/** Returns the output topics by application id, for each application that has a topology description. */
export async function readOutputs(reader: LogReader, topics: readonly string[]): Promise<Map<string, string[]>> {
  const outputs = new Map<string, string[]>()
  for (const topic of topics.filter((name) => DESCRIPTION_TOPIC.test(name))) {
    let description: unknown
    for await (const { rawValue } of reader.readTopic(topic)) description = tryParseJson(String(rawValue))
    const stores = (description as { stores?: unknown } | null | undefined)?.stores
    const sinks: unknown[] = Array.isArray(stores) ? stores.flatMap((store) => store?.sinks ?? []) : []
    outputs.set(topic.replace(DESCRIPTION_TOPIC, ''), [...new Set(sinks.map(String))].sort())
  }
  return outputs
}

export function listChoices({ brokers, logs, groups, described }: Target): StreamsChoices[] {
  const ids = [...groups.map(({ group }) => group), ...described.keys()]
  return Array.from(groupStateTopics(logs.keys(), ids), ([id, stateTopics]) => {
    const inputs = groups.flatMap(({ group, topic }) => (group === id && !stateTopics.includes(topic) ? [topic] : []))
    const outputs = described.get(id ?? '') ?? []
    const readers = groups.flatMap(({ group, topic }) => (group !== id && outputs.includes(topic) ? [group] : []))
    const application = {
      applicationId: id ?? null,
      stateTopics,
      trimmedInputs: inputs.filter((topic) => logs.get(topic)?.some(({ start }) => start > 0)),
      outputs,
      readers: [...new Set(readers)]
    }

    // The id is part of a topic name, and needs no shell quoting.
    const rewind = inputs.length === 0 ? '' : ` --input-topics ${inputs.join()}`
    const options = `--bootstrap-server ${brokers.join()} --application-id ${id ?? 'APPLICATION_ID'}${rewind}`
    const command = `kafka-streams-application-reset ${options}`
    return { ...application, keep: KEEP, rebuild: describeRebuild(application), command }
  })
}

function describeRebuild({ applicationId, trimmedInputs, outputs, readers }: Application): string {
  const including = (names: readonly string[]): string => (names.length > 0 ? ` (including ${names.join(', ')})` : '')
  const condition =
    trimmedInputs.length > 0
      ? `only if the state does not depend on deleted input, because ${trimmedInputs.join(', ')} ${trimmedInputs.length === 1 ? 'has' : 'have'} lost records`
      : 'only if you know that its input is complete, which this cluster cannot show'
  return [
    `Rebuild the state: Reset the Streams application ${applicationId ?? 'that owns these topics'} ${condition}.`,
    'The reset deletes the copied state, and whatever retention or compaction has removed from the input cannot be rebuilt.',
    'It also writes all output again, which its readers would count twice.',
    `To prevent that, first empty the output topics${including(outputs)} if nothing else writes to them, and reset the applications that read them${including(readers)} under the same conditions.`
  ].join(' ')
}
