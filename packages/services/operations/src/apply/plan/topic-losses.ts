// Finds the data that a topic change would lose. An empty topic loses nothing. A shorter retention counts even if no
// record expires yet, so that the need for consent does not depend on timing.
import { readTopicDurationMs } from '@odradek/base'
import type { ConfigEntry } from '@odradek/client'
import {
  compareRetentions,
  countRemoteOnly,
  lossByRetention,
  REMOTE_STORAGE,
  type Retention,
  valueAfter
} from '../../cluster/topic-changes.ts'
import { contentByName } from '../../cluster/topic-owners.ts'
import { sumKnown } from '../../cluster/topics.ts'
import { type Extent, readExtents } from '../../records/extents.ts'
import type { TaskClients } from '../../tasks/task.ts'
import type { TopicState } from './topic-state.ts'
import { formatRecords } from './wording.ts'

export interface RiskyChange {
  /** Its config entries must include synonyms. */
  readonly state: TopicState
  readonly settings: Readonly<Record<string, string | null>>
  readonly movesKeys: boolean
  readonly removesReplicas: boolean
}

const UNCLEAN_ELECTION = 'unclean.leader.election.enable'
/** With a lower value, compaction removes records sooner. */
const COMPACTION_DELAYS = ['min.compaction.lag.ms', 'delete.retention.ms']

export async function findLosses(clients: TaskClients, change: RiskyChange): Promise<string[]> {
  const { state, settings, movesKeys, removesReplicas } = change
  const { entries, name: topic } = state
  const { before, after } = compareRetentions(entries, settings)

  const isShortened = removesSooner(before, after)
  const compactsMore = compactsSooner(entries, settings)
  const leavesTier = changesSettingTo(REMOTE_STORAGE, 'false', change)
  const electsUnclean = changesSettingTo(UNCLEAN_ELECTION, 'true', change)
  if (![isShortened, compactsMore, leavesTier, electsUnclean, movesKeys, removesReplicas].includes(true)) return []

  const partitions = await readExtents(clients, state, { withSizes: Number(after['retention.bytes']) >= 0 })
  const total = countRecords(partitions)
  if (total === 0) return []

  const losses: string[] = []
  if (isShortened) {
    const isTiered = entries.get(REMOTE_STORAGE)?.value === 'true'
    const { deleted } =
      total === undefined ? {} : await lossByRetention(clients, { topic, partitions, before, after, isTiered })
    const others =
      deleted === undefined || deleted === total ? '' : `, and more later (${formatRecords(total)} in total)`
    losses.push(`shorter retention deletes ${formatRecords(deleted)} now${others}`)
  }
  if (compactsMore)
    losses.push(`compaction keeps only the latest record per key among ${formatRecords(total)}, and none without a key`)
  if (leavesTier) losses.push(`tiered storage loses ${formatRecords(await countRemoteOnly(clients, topic))}`)
  if (electsUnclean) losses.push('a replica that lacks records may become the leader')
  if (movesKeys) losses.push('more partitions move keys, so the records of a key are no longer in order')
  if (removesReplicas)
    losses.push(`copies of ${formatRecords(total)} are deleted, so the topic tolerates fewer broker failures`)

  const content = contentByName(topic)
  return content === undefined ? losses : [...losses, `the topic probably holds ${content}`]
}

export async function countTopicRecords(clients: TaskClients, state: TopicState): Promise<number | undefined> {
  return countRecords(await readExtents(clients, state, { withSizes: false }))
}

export async function describeDeletion(clients: TaskClients, state: TopicState): Promise<string> {
  const records = formatRecords(await countTopicRecords(clients, state))
  const content = /.\.jobs(\.failed)?$/.test(state.name) ? 'the jobs of a queue' : contentByName(state.name)
  return `with ${records}${content === undefined ? '' : `, probably ${content}`}`
}

function removesSooner(before: Retention, after: Retention): boolean {
  const limit = (retention: Retention, name: keyof Retention): number =>
    retention['cleanup.policy'].includes('delete') ? readTopicDurationMs(retention[name], Infinity) : Infinity
  return (['retention.ms', 'retention.bytes'] as const).some((name) => limit(after, name) < limit(before, name))
}

function compactsSooner(entries: ReadonlyMap<string, ConfigEntry>, settings: RiskyChange['settings']): boolean {
  const isCompacted = (changes: RiskyChange['settings']) =>
    valueAfter('cleanup.policy', entries, changes).includes('compact')
  const isLowered = (name: string) =>
    readTopicDurationMs(valueAfter(name, entries, settings), Infinity) <
    readTopicDurationMs(entries.get(name)?.value, 0)
  return isCompacted(settings) && (!isCompacted({}) || COMPACTION_DELAYS.some(isLowered))
}

function changesSettingTo(name: string, to: string, { state: { entries }, settings }: RiskyChange): boolean {
  const before = entries.get(name)?.value?.toLowerCase()
  return before !== undefined && before !== to && valueAfter(name, entries, settings).toLowerCase() === to
}

function countRecords(partitions: readonly Extent[]): number | undefined {
  return sumKnown(
    partitions.map(({ start, end }) => (start === undefined || end === undefined ? undefined : end - start))
  )
}
