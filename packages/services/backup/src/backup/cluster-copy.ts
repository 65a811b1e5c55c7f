// Copies all selected partitions up to one cut (see cut.ts). If the cluster changes in a way that invalidates the cut,
// the backup takes a new cut and copies only the additional records.
import { TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type { LeftOut, Manifest } from '../archive/manifest.ts'
import type { TopicChoice } from '../catalog/coverage.ts'
import { backupRefusal } from '../findings/backup-refusal.ts'
import type { BackupJob } from '../job.ts'
import { runStep } from '../steps.ts'
import { listOffsetsOrFail, takeCut, updateListed, withoutFailed } from './cut.ts'
import { readGroups } from './groups.ts'
import { PartitionCopy } from './partition-copy.ts'
import type { TopicOutcome } from './plan.ts'
import { SourceLog } from './source-log.ts'
import { type FoundTopics, findTopics, type SourceTopic } from './topics.ts'

export interface TopicSummary {
  readonly topic: string
  readonly partitions: number
  readonly newOffsets: number
}

type Content = Pick<Manifest, 'timeMs' | 'topics' | 'sharePositions' | 'groupPositions'> & { leftOut: LeftOut }

const ATTEMPTS_MAX = 5
/** How long to wait for an election if a partition has no leader when the backup starts. */
const LEADERLESS_MS = 5000

export class ClusterCopy {
  readonly #job: BackupJob
  readonly #choice: TopicChoice
  /** Keyed by topic id, and kept across attempts. */
  readonly #copies = new Map<string, PartitionCopy[]>()
  /** The topics of the current attempt. */
  #topics: readonly SourceTopic[] = []

  constructor(job: BackupJob, choice: TopicChoice) {
    this.#job = job
    this.#choice = choice
  }

  get bytes(): number {
    return [...this.#copies.values()].flat().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get summary(): TopicSummary[] {
    return this.#topics.map((topic) => ({
      topic: topic.saved.name,
      partitions: topic.partitions.length,
      newOffsets: this.#copiesOf(topic).reduce((sum, { newOffsets }) => sum + newOffsets, 0)
    }))
  }

  get outcomes(): TopicOutcome[] {
    return this.#topics.map((topic) => {
      const copies = this.#copiesOf(topic)
      return {
        topic: topic.saved.name,
        missedOffsets: copies.reduce((sum, { missedOffsets }) => sum + missedOffsets, 0),
        divergedPartitions: copies.flatMap(({ hasDiverged }, partition) => (hasDiverged ? partition : [])),
        repairedPartitions: copies.flatMap(({ wasRepaired }, partition) => (wasRepaired ? partition : []))
      }
    })
  }

  /** Determines what a backup would contain and omit, without reading records. */
  async preview(): Promise<Content> {
    const found = await this.#prepare()
    for (const copy of withoutFailed(this.#all)) await copy.preview()
    return this.#content(found, await readGroups(this.#job, found), this.#job.cluster.world.clock.now())
  }

  async run(): Promise<Content> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const content = await this.#attempt({ isLast: attempt === ATTEMPTS_MAX })
      if (content !== undefined) return content
    }

    throw backupRefusal({ code: 'SOURCE_UNSTABLE', attempts: ATTEMPTS_MAX })
  }

  /** Undefined when the cut has to be taken again. */
  async #attempt({ isLast }: { isLast: boolean }): Promise<Content | undefined> {
    const job = this.#job
    const found = await this.#prepare()
    const copies = this.#all
    await job.archive.begin(job.next.number)

    // These logs remove a record once a later record replaces it. Copy them early, so that little remains after the
    // cut.
    const rewritten = copies.filter(({ source }) => source.isCompacted || source.traits.movesRecords)
    await this.#copy('Copying compacted topics', rewritten)

    const groups = await readGroups(job, found)
    const mayReadTransactions = !found.leftOut.topics.some(({ name }) => name === TRANSACTION_STATE_TOPIC)
    const timeMs = await takeCut(job, copies, { mayReadTransactions })
    // A transaction before the cut may have written to a newly created partition.
    if ((await this.#findChange()) !== undefined) return undefined

    // Copy the rest of these logs first. A record that has been removed by now was replaced after the cut.
    await this.#copy('Copying compacted topics', rewritten)
    const overtaken = withoutFailed(rewritten).filter(({ wasOvertaken }) => wasOvertaken)
    if (overtaken.length > 0 && !isLast) return undefined
    for (const copy of overtaken) copy.failure = 'Its newest records were compacted or deleted before they were read'

    await this.#copy('Copying', copies)
    if (withoutFailed(copies).length < copies.length && (await this.#findChange()) === 'deleted') return undefined
    return this.#content(found, groups, timeMs)
  }

  /** Finds the topics, creates a `PartitionCopy` for each partition, and lists the partitions' offsets. */
  async #prepare(): Promise<FoundTopics> {
    const job = this.#job
    const found = await findTopics(job, this.#choice)
    this.#topics = found.topics

    const leaderless: PartitionCopy[] = []
    for (const { saved, traits, partitions } of found.topics) {
      const { name: topic, topicId } = saved
      const copies = this.#copies.getOrInsert(topicId, [])
      for (const { partition, leader } of partitions) {
        const source = new SourceLog(job, { topic, topicId, partition }, traits)
        copies[partition] ??= new PartitionCopy(job, source)
        if (leader === undefined) leaderless.push(copies[partition])
      }
    }

    await listOffsetsOrFail(job, leaderless, 'latest', { timeoutMs: LEADERLESS_MS })
    await updateListed(job, this.#all, 'start')
    await updateListed(job, this.#all, 'end')
    return found
  }

  async #copy(step: string, copies: readonly PartitionCopy[]): Promise<void> {
    const waiting = new Set(withoutFailed(copies))
    const work = { step, items: [...waiting], size: (copy: PartitionCopy) => copy.remainingOffsets }
    await runStep(this.#job.reporter, work, async (copy, advance) => {
      waiting.delete(copy)
      if (copy.failure !== undefined) return
      await copy.run(advance)
      // Find all partitions of a dead broker at once, so that they do not time out one after the other.
      if (copy.failure !== undefined) await listOffsetsOrFail(this.#job, [...waiting], 'latest')
    })
  }

  async #findChange(): Promise<'deleted' | 'added' | undefined> {
    const { topics } = await findTopics(this.#job, this.#choice)
    const ids = new Set(topics.map(({ saved }) => saved.topicId))
    if (this.#topics.some(({ saved }) => !ids.has(saved.topicId))) return 'deleted'

    const partitionCount = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    return partitionCount > this.#all.length ? 'added' : undefined
  }

  #content(found: FoundTopics, groups: Awaited<ReturnType<typeof readGroups>>, timeMs: number): Content {
    const { failures, ...positions } = groups
    const topics = found.topics.map((topic) => ({
      ...topic.saved,
      partitions: this.#copiesOf(topic).map(({ saved }) => saved)
    }))
    return { timeMs, topics, ...positions, leftOut: { ...found.leftOut, groups: failures } }
  }

  get #all(): PartitionCopy[] {
    return this.#topics.flatMap((topic) => this.#copiesOf(topic))
  }

  #copiesOf({ saved }: SourceTopic): PartitionCopy[] {
    return this.#copies.get(saved.topicId) ?? []
  }
}
