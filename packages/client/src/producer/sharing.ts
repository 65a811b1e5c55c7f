// A producer that sends the records of independent callers, such as the clients of the HTTP service.
import type { KafkaError } from '../errors.ts'
import type { ProducerBatch } from './producer-batch.ts'

export interface Sharing {
  /**
   * Returns the parts of a refused batch, so that only the invalid records fail (separation.ts). A part with
   * `recordErrors` is not sent. With this function a partition has one batch in flight, because a refusal would cost
   * each later one its sequence and a back-off. In return its batches grow like those of a list.
   */
  separate?(batch: ProducerBatch, error: KafkaError): ProducerBatch[] | undefined
  /** Whether brokers may create a missing topic for it. */
  createsTopics: boolean
}

/** The property of a producer that has these rules. They are changed before its first send. */
export const SHARING = Symbol()
