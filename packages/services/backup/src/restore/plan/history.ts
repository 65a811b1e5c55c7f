// Finds, for each topic, its last copy up to the requested time and its first copy after that time.
//
// A topic's absence from a backup proves that it was deleted only if the backup covered the whole cluster and does not
// list the topic as omitted. Otherwise the search continues in older backups.
import { setAsideTopic } from '@odradek/base'
import { COORDINATOR_TOPICS, type LeftOutTopic, type Manifest, type SavedTopic } from '../../archive/manifest.ts'
import type { DamagedBackup } from '../../catalog/catalog.ts'
import type { Inputs } from './context.ts'
import { findBackupLimit } from './sentinel.ts'

export interface Copy {
  readonly topic: SavedTopic
  readonly manifest: Manifest
}

const isUserTopic = ({ name }: { name: string }): boolean => !COORDINATOR_TOPICS.includes(name)
const listsAllTopics = ({ leftOut }: Manifest): boolean => leftOut !== undefined && leftOut.hiddenTopics !== 'unknown'

export const leftOutTopics = ({ leftOut }: Manifest): LeftOutTopic[] => leftOut?.topics.filter(isUserTopic) ?? []

export class History {
  /** The last backup up to the requested time. */
  previous: Manifest | undefined
  /** The first backup after the requested time. */
  next: Manifest | undefined
  /** The damaged backups that could have changed the result. */
  readonly damaged: readonly DamagedBackup[]
  readonly before = new Map<string, Copy>()
  readonly after = new Map<string, Copy>()
  /** Copies of an earlier topic that had the same name as a topic that a later backup omitted. */
  readonly namesakes = new Map<string, Copy>()
  /** The topics to search for in older backups, as name and id. If the id is set, it must match too. */
  readonly #sought = new Map<string, string | undefined>()
  readonly #seen = new Set<string>()
  /** Older backups may have topics of the cluster that the newer ones do not list. */
  #seeksAll: boolean
  readonly #hasSelection: boolean

  constructor(inputs: Inputs) {
    const { topics, asOfMs = Infinity } = inputs.options
    this.#seeksAll = topics === undefined
    this.#hasSelection = topics !== undefined
    for (const name of topics ?? []) this.#sought.set(name, undefined)

    const limit = findBackupLimit(inputs)
    let oldestNeeded = 0
    for (const { manifest, number } of inputs.catalog.backups.toReversed()) {
      if (number > limit || number < oldestNeeded) continue

      // A backup that is dated after its successor had a wrong clock, and may end before the requested time.
      const isMisdated = manifest.timeMs > (this.previous ?? this.next ?? manifest).timeMs
      if (manifest.timeMs <= asOfMs) this.#addEarlier(manifest)
      else if (!isMisdated) this.#addLater(manifest)
      if (!this.#seeksAll && this.#sought.size === 0) oldestNeeded = number
    }

    const newestNeeded = this.next?.number ?? limit
    this.damaged = inputs.catalog.damaged.filter(({ number }) => oldestNeeded < number && number <= newestNeeded)
  }

  #addLater(manifest: Manifest): void {
    this.next = manifest

    // Forget the later copies of topics that did not exist at this backup.
    if (listsAllTopics(manifest)) {
      const leftOut = new Map(leftOutTopics(manifest).map(({ name, topicId }) => [name, topicId]))
      for (const [name, { topic }] of this.after) {
        const existed = leftOut.has(name) && (leftOut.get(name) ?? topic.topicId) === topic.topicId
        if (!existed) this.after.delete(name)
      }
    }

    for (const topic of manifest.topics.filter(isUserTopic)) this.after.set(topic.name, { topic, manifest })
  }

  #addEarlier(manifest: Manifest): void {
    this.previous ??= manifest

    // A topic's parked jobs come from the same backup.
    const names = new Set(manifest.topics.map(({ name }) => name))
    for (const name of names) {
      const aside = setAsideTopic(name)
      const isWanted = this.#hasSelection && this.#sought.has(name) && names.has(aside)
      if (isWanted && !this.#seen.has(aside) && !this.#sought.has(aside)) this.#sought.set(aside, undefined)
    }

    for (const topic of manifest.topics.filter(isUserTopic)) {
      const { name, topicId } = topic
      if (!this.#sought.has(name) && !this.#isNew(name)) continue

      const isSameTopic = (this.#sought.get(name) ?? topicId) === topicId
      const copies = isSameTopic ? this.before : this.namesakes
      copies.set(name, { topic, manifest })
      this.#sought.delete(name)
      this.#seen.add(name)
    }

    for (const { name, topicId, reason } of leftOutTopics(manifest)) {
      if (!this.#isNew(name)) continue

      // An excluded topic is wanted only if a backup after the requested time contains it.
      const isWanted = reason !== 'excluded' || this.after.has(name)
      // A topic that is being restored has a different id than its saved copy.
      if (isWanted) this.#sought.set(name, reason === 'beingRestored' ? undefined : topicId)
      this.#seen.add(name)
    }

    if (listsAllTopics(manifest)) this.#seeksAll = false
  }

  #isNew(name: string): boolean {
    return this.#seeksAll && !this.#seen.has(name)
  }
}
