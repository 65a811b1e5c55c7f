// What a source task remembers besides positions and incidents. Notes are stored like incidents (incidents.ts), with the
// next batch of the task.

import type { TopicPartition } from '@odradek/client'
import type { ConnectObject, SourceContext, SourceRecord } from '@odradek/connect'
import { incidentRecord, type Note } from '../incidents.ts'

export class Notes {
  readonly #cluster: string
  readonly #offsetOf: SourceContext['offsetOf']
  readonly #unsent: SourceRecord[] = []

  constructor(cluster: string, offsetOf: SourceContext['offsetOf']) {
    this.#cluster = cluster
    this.#offsetOf = offsetOf
  }

  async read<Kind extends Note['kind']>(subject: TopicPartition, kind: Kind) {
    const stored = await this.#offsetOf({ ...this.#sourcePartition(subject), incident: kind })
    return stored as Extract<Note, { kind: Kind }> | undefined
  }

  write(subject: TopicPartition, note: Note): void {
    this.#unsent.push(incidentRecord(this.#sourcePartition(subject), note))
  }

  takeRecords(): SourceRecord[] {
    return this.#unsent.splice(0)
  }

  #sourcePartition({ topic, partition }: TopicPartition): ConnectObject {
    return { cluster: this.#cluster, partition, topic }
  }
}
