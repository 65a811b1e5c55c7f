// Decides whether an offset sync applies to the current copy of its topic. A copy with another id may have been
// restored, with the same records at the same offsets, or recreated and filled by other producers. The record that the
// sync points to tells the two apart.

import type { Uuid } from '@odradek/base'
import { type ConsumerRecord, KafkaError, type TopicPartition } from '@odradek/client'
import { isSameRecord, LogReader } from '../log-reader.ts'
import type { StoredSync } from '../offset-syncs.ts'
import type { ClusterPair } from '../pair.ts'

export class SyncCheck {
  readonly #pair: ClusterPair
  readonly #verdicts = new WeakMap<StoredSync, { readonly copyId: Uuid; readonly applies: boolean }>()
  #readers: { readonly source: LogReader; readonly target: LogReader } | undefined

  constructor(pair: ClusterPair) {
    this.#pair = pair
  }

  async applies(sync: StoredSync, copyId: Uuid): Promise<boolean> {
    if (sync.copyId === copyId) return true
    const verdict = this.#verdicts.get(sync)
    if (verdict?.copyId === copyId) return verdict.applies

    try {
      // A sync of Java or of an earlier release has no id, and belongs to the first copy that it is used with.
      const applies = (sync.copyId === undefined && verdict === undefined) || (await this.#hasSameRecord(sync))
      this.#verdicts.set(sync, { copyId, applies })
      return applies
    } catch (error) {
      if (error instanceof KafkaError) return false
      throw error
    }
  }

  async #hasSameRecord({ topic, partition, upstreamOffset, downstreamOffset }: StoredSync): Promise<boolean> {
    const pair = this.#pair
    this.#readers ??= {
      source: new LogReader(pair, pair.sourceKafka, 'read_uncommitted'),
      target: new LogReader(pair, pair.targetKafka, 'read_uncommitted')
    }
    const copy = await readAt(this.#readers.target, { topic: pair.copyName(topic), partition }, downstreamOffset)
    if (copy === undefined) return false

    const original = await readAt(this.#readers.source, { topic, partition }, upstreamOffset)
    return original?.timestamp === copy.timestamp && isSameRecord(original, copy)
  }
}

async function readAt(reader: LogReader, log: TopicPartition, offset: number): Promise<ConsumerRecord | undefined> {
  const [range] = await reader.ranges([log])
  const record = await reader.first({ ...range, end: Math.min(range.end, offset + 1) }, offset)
  return record?.offset === offset ? record : undefined
}
