// The records between connectors and topics.

import type { Schema } from './data/schema.ts'
import type { ConnectValue } from './data/value.ts'

export interface ConnectHeader {
  readonly name: string
  readonly schema: Schema | null
  readonly value: ConnectValue
}

export interface ConnectRecord {
  readonly topic: string
  readonly partition: number | null
  readonly keySchema: Schema | null
  readonly key: ConnectValue
  readonly valueSchema: Schema | null
  readonly value: ConnectValue
  /** Milliseconds. */
  readonly timestamp: number | null
  readonly headers: readonly ConnectHeader[]
  /** The offset in the topic; only for records of sinks. */
  readonly offset?: number
}
