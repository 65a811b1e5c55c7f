import type { Fidelity } from '@odradek/schema-registry/confluent-form'
import type { RegistryTraits } from '../traits.ts'

/** This registry's own text of a schema, or Confluent's. */
export type Form = 'own' | Fidelity

export interface TextOptions {
  readonly normalize: boolean
  readonly foldsMaps?: boolean
  /** Default: `own`. */
  readonly form?: Form
}

/** A referenced schema. It is listed after its dependencies. */
export interface Import {
  readonly name: string
  readonly schema: string
}

/** A difference that keeps a reader from reading what a writer wrote. */
export interface Reason {
  readonly errorType: string
  readonly description: string
}

export type FormatOptions = Partial<RegistryTraits>

export interface Parsed {
  /** The text that is stored. */
  canonical(options: TextOptions): string
  /** A canonical string that equivalent schemas share. */
  identity(options: { normalize: boolean }): string
  /**
   * Throws if the schema is not valid for a new registration. Stored schemas are not validated, because another
   * registry may have accepted them.
   */
  validate(options?: { isLenient: boolean }): void
  /** The writer has the same format. */
  reasonsNotToRead(writer: this, options?: FormatOptions): Reason[]
  /** The text for the parameter `format`; undefined if that does not apply. */
  formatted(format: string, options?: FormatOptions): string | undefined
}

/** Throws for a string that is not a schema. */
export type Parse = (schema: string, imports: readonly Import[], options?: FormatOptions) => Parsed

const STEPS_MAX = 1_000_000
const DEPTH_MAX = 400
export const REASONS_MAX = 20

/** Compares pairs of nodes of two graphs that may have cycles, with limits on work and depth. */
export class Pairs<Node> {
  readonly #results = new Map<Node, Map<Node, Reason[]>>()
  /** The pairs that count as compatible, some only because a pair that is still being compared is assumed to be. */
  readonly #assumed: [Map<Node, Reason[]>, Node][] = []
  #steps = 0
  #depth = 0
  readonly #stepsMax: number

  constructor(stepsMax = STEPS_MAX) {
    this.#stepsMax = stepsMax
  }

  step(count = 1): void {
    this.#steps += count
    if (this.#steps > this.#stepsMax || this.#depth > DEPTH_MAX)
      throw new Error('the schemas are too complex to compare')
  }

  compare({ reader, writer }: { reader: Node; writer: Node }, find: () => Reason[]): Reason[] {
    this.step()
    const results = this.#results.get(reader) ?? new Map<Node, Reason[]>()
    const known = results.get(writer)
    if (known !== undefined) return known
    this.#results.set(reader, results.set(writer, []))
    const mark = this.#assumed.push([results, writer]) - 1
    this.#depth++
    const reasons = find().slice(0, REASONS_MAX)
    this.#depth--
    if (reasons.length === 0) return reasons
    for (const [map, node] of this.#assumed.splice(mark)) map.delete(node)
    results.set(writer, reasons)
    return reasons
  }
}
