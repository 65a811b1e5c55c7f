import type { OutputBuffer } from './output-buffer.ts'

export interface PrintableRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly timestampType: string
  readonly rawKey: Buffer | null
  readonly rawValue: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  /** Only records of share groups have a delivery count. */
  readonly deliveryCount?: number
}

/** Prints one record. Throws when the formatter cannot read its bytes. */
export type Formatter = (record: PrintableRecord, output: OutputBuffer) => void | Promise<void>
