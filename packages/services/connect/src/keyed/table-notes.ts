// Detects that a sink's table and its committed offsets no longer match: the topic was recreated, or the table was
// emptied, rolled back, or replaced in the settings.
//
// Deleting a topic deletes the group's offsets, and dropping a table deletes its metadata. The last known state of both
// is therefore stored in the worker's offset store, under a name that no source uses. There is one such note per topic,
// and one for each of its tables.

import { hash } from 'node:crypto'
import type { CopyState, CopyWatch, TopicIdentity } from '../connector.ts'
import type { TaskOffsets } from '../offsets/offset-store.ts'
import type { Settings } from '../settings.ts'
import { type Loss, recreatedTopicLoss } from './loss-watch.ts'

const CACHED_MAX = 10_000
const NAMING_SETTINGS = /table\.name|^collection\.name|to\.tables|^iceberg\.tables$|^transforms/

type Subject = { readonly topic: string; readonly table?: string }
type Note = {
  /** A digest of the settings that last determined the table names. */
  readonly naming: string
  readonly topicId?: string | null
  readonly hasRows?: boolean
  readonly commits?: number
}

interface Options {
  readonly offsets: TaskOffsets
  readonly connector: string
  readonly settings: Settings
  /** Whether this task alone reads the topic. Other tasks could delete rows without this task noticing. */
  isWhole(topic: string): boolean
  /** Whether the task started the topic at offsets that a sink committed, and that no user has set. */
  isContinued(topic: string): boolean
  onLoss(loss: Loss): void
  warn(message: string): void
}

export class TableNotes implements CopyWatch {
  readonly #options: Options
  readonly #owner: string
  readonly #naming: string
  /** The notes that this task has written. */
  readonly #known = new Map<string, Note>()

  constructor(options: Options) {
    const naming = Object.entries(options.settings).filter(([name]) => NAMING_SETTINGS.test(name))
    this.#options = options
    this.#owner = `odradek.copy:${options.connector}`
    this.#naming = hash('sha256', JSON.stringify(naming.sort()), 'base64url').slice(0, 8)
  }

  async check(source: TopicIdentity, given: CopyState, lookAgain = async () => given): Promise<void> {
    const { isWhole, isContinued, onLoss } = this.#options
    const { topic, topicId } = source
    const { table } = given
    const known = this.#known.get(cacheKey({ topic, table }))
    if (known === undefined) await this.#options.offsets.refresh().catch(this.#warn)
    const note = known ?? (await this.#load({ topic, table }))
    const state = describeRollback(note, given) === undefined ? given : await lookAgain()

    const isOtherTopic = Boolean(topicId && note?.topicId) && note?.topicId !== topicId
    if (state.hasRows && (state.hasEarlierTopic ?? isOtherTopic)) onLoss(recreatedTopicLoss(topic, table))

    const isNewlyNamed = known === undefined && (await this.#isNewlyNamed(topic, note, state))
    const event = isNewlyNamed ? 'did not receive the latest records' : describeRollback(note, state)
    const isInMidTopic = !isOtherTopic && (known !== undefined || isContinued(topic))
    if (event !== undefined && isInMidTopic && isWhole(topic)) {
      const cause = `the table ${table} ${event}, but the connector's offsets of ${topic} were kept, so it would lack earlier changes`
      onLoss({ kind: 'emptied', topic, cause })
    }

    // The table is linked to the current settings only by its first commit, as the topic is.
    await this.#noteTable(source, state, note?.naming ?? '')
  }

  async note(source: TopicIdentity, state: CopyState): Promise<void> {
    await this.#noteTable(source, state, this.#naming)
    await this.#store({ topic: source.topic }, { naming: this.#naming })
  }

  /** Another task may write the notes from now on. */
  forget(): void {
    this.#known.clear()
  }

  /**
   * Whether earlier settings sent the topic to another table. An unknown table that has rows may only have been
   * renamed.
   */
  async #isNewlyNamed(topic: string, note: Note | undefined, { hasRows, isRouted }: CopyState): Promise<boolean> {
    if (isRouted || (!note?.naming && hasRows)) return false

    const { naming = this.#naming } = (await this.#load({ topic })) ?? {}
    return naming !== this.#naming && naming !== note?.naming
  }

  #noteTable(
    { topic, topicId }: TopicIdentity,
    { table, hasRows, commits = 0 }: CopyState,
    naming: string
  ): Promise<void> {
    return this.#store({ topic, table }, { naming, topicId: topicId ?? null, hasRows, commits })
  }

  async #store(subject: Subject, note: Note): Promise<void> {
    const key = cacheKey(subject)
    if (JSON.stringify(this.#known.get(key)) === JSON.stringify(note)) return

    await this.#options.offsets.put(this.#owner, [{ partition: subject, offset: note }]).catch(this.#warn)
    if (this.#known.size >= CACHED_MAX) this.forget()
    this.#known.set(key, note)
  }

  async #load(subject: Subject): Promise<Note | undefined> {
    return (await this.#options.offsets.get(this.#owner, subject)) as Note | undefined
  }

  /** A worker that has only sinks may never have needed its offsets, so the sink continues without them. */
  readonly #warn = ({ message }: Error): void =>
    this.#options.warn(
      `an emptied table or a new topic may go unnoticed, because the worker's offsets fail: ${message}`
    )
}

const cacheKey = ({ topic, table = '' }: Subject): string => `${topic} ${table}`

/** Describes what happened to a table that has fewer rows or commits than its note records. */
function describeRollback(
  note: Note | undefined,
  { hasRows, commits = 0, hasOtherWriters }: CopyState
): string | undefined {
  if (note?.hasRows && !hasRows && !hasOtherWriters) return 'was dropped or emptied'
  return commits < (note?.commits ?? 0) ? 'was rolled back to an earlier state' : undefined
}
