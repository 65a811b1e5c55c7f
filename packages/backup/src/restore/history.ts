// Finds, for each topic, its last copy up to the wanted time and its first copy after that time.
//
// A backup that lacks a topic shows that the topic was deleted only if the backup has seen the whole cluster, and does
// not name the topic as left out. Otherwise the search goes on in the older backups.
import { errorText, OdradekError, setAsideTopic } from '@odradek/base'
import type { ListedBackup } from '../archive/archive.ts'
import { COORDINATOR_TOPICS, type LeftOutTopic, type Manifest, type SavedTopic } from '../archive/manifest.ts'
import { hasCode } from '../steps.ts'
import type { Planning } from './options.ts'

export interface Copy {
  readonly topic: SavedTopic
  readonly manifest: Manifest
}

const isOfUsers = ({ name }: { name: string }): boolean => !COORDINATOR_TOPICS.includes(name)
const namesAllTopics = ({ leftOut }: Manifest): boolean => leftOut !== undefined && leftOut.hiddenTopics !== 'unknown'

export const leftOutTopics = ({ leftOut }: Manifest): LeftOutTopic[] => leftOut?.topics.filter(isOfUsers) ?? []

export const describeBackup = ({ number, timeMs }: Manifest): string =>
  `backup ${number} of ${new Date(timeMs).toISOString()}`

export class History {
  /** The last backup up to the time. */
  previous: Manifest | undefined
  /** The first backup after the time. */
  next: Manifest | undefined
  readonly before = new Map<string, Copy>()
  readonly after = new Map<string, Copy>()
  /** Copies of an earlier topic with the name of one that a later backup has left out. */
  readonly namesakes = new Map<string, Copy>()
  /** The names that older backups are searched for. With an id, a namesake does not count. */
  readonly #sought = new Map<string, string | undefined>()
  readonly #seen = new Set<string>()
  /** Older backups may have topics of the cluster that the newer ones do not name. */
  #seeksAll: boolean
  readonly #isOfNamed: boolean

  /** Reads the manifests from the newest on, as far as needed. */
  static async read({ archive, gaps, options }: Planning, backups: readonly ListedBackup[]): Promise<History> {
    const { topics, asOfMs = Infinity } = options
    const history = new History(topics)
    let damage: string[] = []

    for (const listed of backups.toReversed()) {
      const manifest = await archive.readManifest(listed).catch((error): undefined => {
        if (!hasCode(error, 'BACKUP_DAMAGED')) throw error
        damage.push(`Backup ${listed.number} cannot be used. ${errorText(error)}`)
      })
      if (manifest === undefined) continue

      if (manifest.timeMs > asOfMs) {
        // Still later backups are not needed, so their damage does not count.
        damage = []
        history.#addLater(manifest)
        continue
      }

      history.#addEarlier(manifest)
      if (!history.#seeksAll && history.#sought.size === 0) break
    }

    if ((history.previous ?? history.next) === undefined) throw new OdradekError('BACKUP_DAMAGED', damage.join('\n'))
    for (const text of damage) gaps.addDamage(text)
    return history
  }

  private constructor(names: readonly string[] | undefined) {
    this.#seeksAll = names === undefined
    this.#isOfNamed = names !== undefined
    for (const name of names ?? []) this.#sought.set(name, undefined)
  }

  #addLater(manifest: Manifest): void {
    this.next = manifest

    // Forget the later copies of topics that did not exist at this backup.
    if (namesAllTopics(manifest)) {
      const leftOut = new Map(leftOutTopics(manifest).map(({ name, topicId }) => [name, topicId]))
      for (const [name, { topic }] of this.after) {
        const existed = leftOut.has(name) && (leftOut.get(name) ?? topic.topicId) === topic.topicId
        if (!existed) this.after.delete(name)
      }
    }

    for (const topic of manifest.topics.filter(isOfUsers)) this.after.set(topic.name, { topic, manifest })
  }

  #addEarlier(manifest: Manifest): void {
    this.previous ??= manifest

    // A topic's jobs that were set aside come from the same backup.
    const names = new Set(manifest.topics.map(({ name }) => name))
    for (const name of names) {
      const aside = setAsideTopic(name)
      const isWanted = this.#isOfNamed && this.#sought.has(name) && names.has(aside)
      if (isWanted && !this.#seen.has(aside) && !this.#sought.has(aside)) this.#sought.set(aside, undefined)
    }

    for (const topic of manifest.topics.filter(isOfUsers)) {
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

      // An excluded topic is wanted only when a later backup has it as of the time.
      const isWanted = reason !== 'excluded' || this.after.has(name)
      // A topic that is being restored has another id than its copy.
      if (isWanted) this.#sought.set(name, reason === 'beingRestored' ? undefined : topicId)
      this.#seen.add(name)
    }

    if (namesAllTopics(manifest)) this.#seeksAll = false
  }

  #isNew(name: string): boolean {
    return this.#seeksAll && !this.#seen.has(name)
  }
}
