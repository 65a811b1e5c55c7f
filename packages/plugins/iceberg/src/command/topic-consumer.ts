// The parts of a consumer and of its records that the table command uses.

import type { Consumer, ConsumerRecord } from '@odradek/client'

export type TopicRecord = Pick<
  ConsumerRecord,
  'topic' | 'topicId' | 'partition' | 'offset' | 'timestamp' | 'rawKey' | 'rawValue' | 'headers' | 'isTransactional'
> &
  Partial<Pick<ConsumerRecord, 'producerId' | 'timestampType'>>

type Positioning = 'assign' | 'assignment' | 'pause' | 'resume' | 'seekToBeginning' | 'position'
type Searching = 'beginningOffsets' | 'endOffsets' | 'offsetsForTimes' | 'consumedOffsets' | 'caughtUpAgoMs'

export interface TopicConsumer extends Pick<Consumer, Positioning | Searching> {
  partitionsFor(topic: string): Promise<readonly { readonly partition: number }[]>
  seek(partition: { readonly topic: string; readonly partition: number }, offset: number): void
  poll(options: { timeoutMs: number }): Promise<{ toArray(): TopicRecord[] }>
}
