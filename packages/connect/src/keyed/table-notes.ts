// Notices that a copy and its position no longer belong together: the topic was created again, or the table was emptied.
//
// A group loses its offsets with their topic, and a table loses everything with its rows. So what a copy has last known of both
// is kept in the worker's offsets, where no source has this name.

import type { CopyState, CopyWatch, TopicIdentity } from '../connector.ts'
import type { TaskOffsets } from '../offsets/offset-store.ts'
import { type Loss, recreatedTopicLoss } from './loss-watch.ts'

const CACHED_MAX = 10_000

type Note = { readonly topicId: string | null; readonly hasRows: boolean }

interface Options {
  readonly offsets: TaskOffsets
  readonly connector: string
  /** Whether this task alone reads the topic. Other tasks would delete rows unseen. */
  isWhole(topic: string): boolean
  /** Whether the task has begun the topic at offsets that a copy has committed, and nobody has set. */
  isContinued(topic: string): boolean
  onLoss(loss: Loss): void
  warn(message: string): void
}

export class TableNotes implements CopyWatch {
  readonly #options: Options
  readonly #owner: string
  /** By topic and table: the notes that this task has confirmed. */
  readonly #known = new Map<string, Note>()

  constructor(options: Options) {
    this.#options = options
    this.#owner = `odradek.copy:${options.connector}`
  }

  async check(source: TopicIdentity, state: CopyState): Promise<void> {
    const { isWhole, isContinued, onLoss } = this.#options
    const { topic, topicId } = source
    const { table, hasRows, hasEarlierTopic, hasOtherWriters } = state
    const known = this.#known.get(cacheKey(topic, table))
    const note = known ?? (await this.#load(topic, table))

    const isOtherTopic = Boolean(topicId && note?.topicId) && note?.topicId !== topicId
    if (hasRows && (hasEarlierTopic ?? isOtherTopic)) onLoss(recreatedTopicLoss(topic, table))

    const hasLostRows = note?.hasRows === true && !hasRows && !hasOtherWriters && isWhole(topic)
    const isInMidTopic = !isOtherTopic && (known !== undefined || isContinued(topic))
    if (hasLostRows && isInMidTopic)
      onLoss({
        kind: 'emptied',
        cause: `the table ${table} was dropped or emptied, but the connector's offsets of ${topic} have stayed, so the table would lack the earlier rows`
      })

    await this.note(source, state)
  }

  async note({ topic, topicId }: TopicIdentity, { table, hasRows }: CopyState): Promise<void> {
    const key = cacheKey(topic, table)
    const [known, note] = [this.#known.get(key), { topicId: topicId ?? null, hasRows }]
    if (known?.topicId === note.topicId && known.hasRows === hasRows) return

    await this.#options.offsets.put(this.#owner, [{ partition: { topic, table }, offset: note }]).catch(this.#warn)
    if (this.#known.size >= CACHED_MAX) this.forget()
    this.#known.set(key, note)
  }

  /** Another task may write the notes from now on. */
  forget(): void {
    this.#known.clear()
  }

  async #load(topic: string, table: string): Promise<Note | undefined> {
    const { offsets } = this.#options
    await offsets.refresh().catch(this.#warn)
    return (await offsets.get(this.#owner, { topic, table })) as Note | undefined
  }

  /** A worker that has only sinks may never have needed its offsets, so the copy goes on without them. */
  readonly #warn = ({ message }: Error): void =>
    this.#options.warn(
      `an emptied table or a new topic may go unnoticed, because the worker's offsets fail: ${message}`
    )
}

const cacheKey = (topic: string, table: string): string => `${topic} ${table}`
