// Finds the last copy of each topic in the finished backups. Older manifests are read only when they are needed.
import { errorText } from '@odradek/base'
import type { ListedBackup } from '../archive/archive.ts'
import { type Manifest, mayLackTopic, type SavedPartition, type SavedTopic } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'

/** The last good copy of a partition. */
export interface Base {
  readonly saved: SavedPartition
  readonly timeMs: number
}

type TopicName = Pick<SavedTopic, 'name' | 'topicId'>

export class EarlierBackups {
  readonly #job: Job
  readonly #listed: readonly ListedBackup[]
  readonly #damaged = new Set<ListedBackup>()

  constructor(job: Job, listed: readonly ListedBackup[]) {
    this.#job = job
    this.#listed = listed
  }

  get nextNumber(): number {
    return (this.#listed.at(-1)?.number ?? 0) + 1
  }

  async readNewest(): Promise<Manifest | undefined> {
    return (await this.newestFirst().next()).value?.manifest
  }

  /** By topic id and partition. The search for a topic goes on past the backups that have left it out. */
  async findBases(topics: readonly TopicName[]): Promise<Map<string, (Base | undefined)[]>> {
    const bases = new Map<string, (Base | undefined)[]>()
    let sought = topics
    for await (const { manifest } of this.newestFirst()) {
      const toBase = ({ failure, ...saved }: SavedPartition): Base | undefined => {
        const timeMs = failure === undefined ? manifest.timeMs : failure.lastGoodMs
        return timeMs === undefined ? undefined : { saved: { provenSince: manifest.number, ...saved }, timeMs }
      }
      for (const { topicId, partitions } of manifest.topics) {
        if (!bases.has(topicId)) bases.set(topicId, partitions.map(toBase))
      }

      sought = sought.filter(({ name, topicId }) => !bases.has(topicId) && mayLackTopic(manifest.leftOut, name))
      if (sought.length === 0) break
    }
    return bases
  }

  /** A damaged manifest is passed over, so that it does not stop all further backups. */
  async *newestFirst(): AsyncGenerator<{ listed: ListedBackup; manifest: Manifest }, undefined> {
    for (const listed of this.#listed.toReversed()) {
      if (this.#damaged.has(listed)) continue
      try {
        yield { listed, manifest: await this.#job.archive.readManifest(listed) }
      } catch (error) {
        if (!hasCode(error, 'BACKUP_DAMAGED')) throw error
        this.#damaged.add(listed)
        this.#job.reporter.warn(`${errorText(error)}. This backup does not rely on it.`)
      }
    }
  }
}
