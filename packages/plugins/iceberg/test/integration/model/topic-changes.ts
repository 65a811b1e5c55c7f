// Adds partitions to the topic and expires its records. Only `odradek table` reads the real topic.
import type { Admin } from 'odradek'
import type { Dice } from './dice.ts'
import type { Topic } from './history.ts'

const LOSS = /has lost the offsets|has the changes of a database, but none before/

export class TopicChanges {
  /** Whether records have expired that the command has not read. */
  hasLostRecords = false
  readonly #topic: Topic
  readonly #admin: Admin
  readonly #dice: Dice
  readonly #note: (step: string) => void

  constructor(topic: Topic, { admin, dice, note }: { admin: Admin; dice: Dice; note: (step: string) => void }) {
    this.#topic = topic
    this.#admin = admin
    this.#dice = dice
    this.#note = note
  }

  /** Before a step of the source. `isRead` tells that the command has all records. */
  async step({ isRead }: { isRead: boolean }): Promise<void> {
    const topic = this.#topic
    if (this.#dice.oneIn(12)) {
      topic.partitionCount += 2
      this.#note(`the topic gets ${topic.partitionCount} partitions`)
      await this.#admin.createPartitions({ [topic.name]: { totalCount: topic.partitionCount } })
    }

    if (topic.records.length === 0 || !this.#dice.oneIn(isRead ? 4 : 30)) return
    this.#note('all records expire')
    this.hasLostRecords ||= !isRead
    topic.hasAllRecords = false
    const partitions = Array.from({ length: topic.partitionCount }, (_, partition) => ({
      topic: topic.name,
      partition
    }))
    await this.#admin.deleteRecords(partitions.map((partition) => ({ ...partition, beforeOffset: -1 })))
  }

  explains(message: string): boolean {
    return this.hasLostRecords && LOSS.test(message)
  }
}
