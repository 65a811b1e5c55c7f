// --ack-pattern of kafka-verifiable-share-consumer: the offset of a record selects its acknowledgement from a cycle. A
// renewed record is delivered again, and then gets the next one.
import type { AcknowledgedOffsets, Acknowledgement, ConsumerRecord } from '@odradek/client'
import { ToolError } from './tool.ts'

const TYPES: readonly Acknowledgement[] = ['accept', 'release', 'reject', 'renew']

export function parseAckPattern(text: string): readonly Acknowledgement[] {
  // Java drops the empty parts at the end.
  const names = text.replace(/,+$/, '')
  if (names === '') return []
  return names.split(',').map((name) => {
    const type = TYPES.find((each) => each === name.trim().toLowerCase())
    if (type !== undefined) return type
    throw new ToolError(
      `No enum constant org.apache.kafka.clients.consumer.AcknowledgeType.${name.trim().toUpperCase()}`
    )
  })
}

/** The command reads one topic. */
const recordKey = (partition: number, offset: number): string => `${partition} ${offset}`

export class AckPattern {
  readonly #types: readonly Acknowledgement[]
  /** The positions in the cycle of records that were renewed and have not ended. */
  readonly #positions = new Map<string, number>()
  /** Acknowledgements that the broker has not confirmed. */
  readonly #pending = new Map<string, Acknowledgement>()

  constructor(types: readonly Acknowledgement[]) {
    this.#types = types
  }

  next({ partition, offset }: Pick<ConsumerRecord, 'partition' | 'offset'>): Acknowledgement {
    const key = recordKey(partition, offset)
    const position = this.#positions.get(key) ?? offset
    const type = this.#types[position % this.#types.length]
    if (type === 'renew') this.#positions.set(key, position + 1)
    this.#pending.set(key, type)
    return type
  }

  /** Returns the number of confirmed acknowledgements by Java's name of their type. */
  complete({ partition, offsets }: AcknowledgedOffsets): Record<string, number> {
    const counts: Record<string, number> = {}
    for (const offset of offsets) {
      const key = recordKey(partition, offset)
      const type = this.#pending.get(key)
      if (type === undefined) continue
      this.#pending.delete(key)
      if (type !== 'renew') this.#positions.delete(key)
      const name = type.toUpperCase()
      counts[name] = (counts[name] ?? 0) + 1
    }
    return counts
  }
}
