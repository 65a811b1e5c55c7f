// Searches several topics, to follow an id through a system. One call searches for about a second, topic by topic in
// order of name, and returns a cursor. Nothing is kept between calls, so a search ends when its caller stops asking.
//
// Invariant: each selected topic is either searched to its end, or reported with what is missing.
import { errorText, OdradekError } from '@odradek/base'
import type { Clients } from '../cluster/clients.ts'
import { BACKLOG_TIMEOUT_MS, isUnsupported } from '../queues/share-progress.ts'
import { Refusal } from '../refusal.ts'
import type { RecordView } from './contents.ts'
import { compileFilter } from './filter.ts'
import { parseCursor } from './read.ts'
import { type RecordQuery, readRecords } from './records.ts'
import type { Undecoded } from './undecoded.ts'

export interface TopicsQuery extends Pick<RecordQuery, 'after' | 'limit' | 'isCommittedOnly' | 'isWholeId'> {
  readonly search: string
  /** Names of topics or queues, or prefixes that end with `*`. Empty for all topics that do not start with `_`. */
  readonly topics: readonly string[]
  /** In ms since the epoch. */
  readonly since?: number | undefined
}

export interface TopicRecord extends RecordView {
  readonly topic: string
}

/** The part of a topic that one call has searched. */
export interface SearchedTopic {
  readonly topic: string
  readonly scanned: number
  /** The number of offsets that are left for the next call. */
  readonly remaining: number
  readonly undecoded?: Undecoded | undefined
}

export interface Unsearched {
  readonly topic: string
  readonly reason: string
}

export interface FoundInTopics {
  /** Oldest first. Later pages can have older records. */
  readonly records: readonly TopicRecord[]
  readonly searched: readonly SearchedTopic[]
  readonly unsearched: readonly Unsearched[]
  readonly topicCount: number
  /** The number of topics that are left for later calls. */
  readonly remainingTopics: number
  readonly nextId: string | undefined
}

const NAMES_MAX = 100
/** A call starts no new topic after this time. */
const CALL_MS = 500
const COMPANION_WORD = /(^|[._-])(retry|retries|replay|dlq|dlt|dead|deadletters?|failed|jobs)\d*($|[._-])/i

/**
 * True if the topic's name has `name` between separators, and a word that marks retries, dead letters or jobs. Kafka
 * does not record which topics belong together.
 */
function isCompanion(topic: string, name: string): boolean {
  const dotted = (text: string): string => `.${text.replace(/[_-]/g, '.')}.`
  return dotted(topic).includes(dotted(name)) && COMPANION_WORD.test(dotted(topic).replace(dotted(name), '.'))
}

/** Returns the selected topics in order of name, and the names that select neither a topic nor a queue. */
export function selectTopics(visible: readonly string[], names: readonly string[]) {
  if (names.length === 0) return { topics: visible.filter((topic) => !topic.startsWith('_')).sort(), missing: [] }

  const isNamed = (topic: string, name: string): boolean =>
    name.endsWith('*') ? topic.startsWith(name.slice(0, -1)) : topic === name || topic === `${name}.jobs`
  return {
    topics: visible.filter((topic) => names.some((name) => isNamed(topic, name) || isCompanion(topic, name))).sort(),
    missing: names.filter((name) => !visible.some((topic) => isNamed(topic, name)))
  }
}

export async function searchTopics(clients: Clients, query: TopicsQuery, signal: AbortSignal): Promise<FoundInTopics> {
  if (query.search.trim() === '') throw new Refusal('USAGE', 'Enter an id or another search')
  if (query.topics.length > NAMES_MAX)
    throw new Refusal('USAGE', `A search can name at most ${NAMES_MAX} topics: use a prefix such as shop.*`)
  compileFilter(query.search)
  const start = parseTopicsCursor(query.after)

  const isFirst = start.topic === ''
  const visible = (await clients.catalog.read({ isFresh: isFirst })).topics.map(({ name }) => name)
  const { topics, missing } = selectTopics(visible, query.topics)
  const waiting = topics.filter((topic) => topic >= start.topic)
  const absent = isFirst ? missing : waiting[0] === start.topic ? [] : [start.topic]
  const unsearched = absent.map((topic) => ({ topic, reason: 'It does not exist, or you may not describe it' }))

  const { clock } = clients.world
  const endMs = clock.monotonicMs() + CALL_MS
  const records: TopicRecord[] = []
  const searched: SearchedTopic[] = []
  let after = waiting[0] === start.topic ? start.after : ''
  while (waiting.length > 0 && records.length < query.limit) {
    const [topic] = waiting
    const from = query.since === undefined ? 'oldest' : { timestamp: query.since }
    const limit = query.limit - records.length
    const { found, gaps } = await searchTopic(clients, { ...query, topic, from, after, limit }, signal)

    unsearched.push(...gaps.map((reason) => ({ topic, reason })))
    if (found !== undefined) {
      records.push(...found.records.map((record) => ({ topic, ...record })))
      searched.push({ topic, scanned: found.scanned, remaining: found.remaining, undecoded: found.undecoded })
    }
    after = found?.nextId ?? ''
    if (after === '') waiting.shift()
    if (clock.monotonicMs() >= endMs) break
  }

  return {
    records: records.sort((a, b) => a.timestamp - b.timestamp),
    searched,
    unsearched,
    topicCount: topics.length,
    remainingTopics: waiting.length,
    nextId: waiting.length === 0 ? undefined : `${waiting[0]}/${after}`
  }
}

/** Reads one page. A failure becomes a gap, so that one topic does not hide the matches in the others. */
async function searchTopic(clients: Clients, query: RecordQuery, signal: AbortSignal) {
  signal.throwIfAborted()
  try {
    // Counted first, so that a record that becomes due during the search is either found or reported.
    const delayed = query.after === '' ? await describeDelayed(clients, query.topic) : []
    const found = await readRecords(clients, query, signal)
    const gaps = found.offline.length === 0 ? [] : [`No leader is running for partition ${found.offline.join(', ')}`]
    // The lookup needs every leader, so a missing one explains its failure.
    return { found, gaps: gaps.length > 0 ? gaps : delayed }
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof OdradekError)) throw error
    return { gaps: [error.code === 'TOPIC_AUTHORIZATION_FAILED' ? 'You lack the Read permission' : error.message] }
  }
}

async function describeDelayed({ admin }: Clients, topic: string): Promise<string[]> {
  try {
    const { delayed } = await admin.describeBacklog(topic, { limit: 1, timeoutMs: BACKLOG_TIMEOUT_MS })
    return delayed === 0 ? [] : [`Delayed records that are not due yet: ${delayed}`]
  } catch (error) {
    return isUnsupported(error as Error) ? [] : [`Delayed records could not be counted: ${errorText(error)}`]
  }
}

/** `orders/0:12,1:7`: the next topic, and the cursor within it. */
function parseTopicsCursor(cursor = ''): { readonly topic: string; readonly after: string } {
  if (cursor === '') return { topic: '', after: '' }

  const [, topic, after] = /^([\w.-]+)\/(.*)$/.exec(cursor) ?? []
  if (topic === undefined) throw new Refusal('USAGE', `${cursor} is not the id of a page`)
  parseCursor(after)
  return { topic, after }
}
