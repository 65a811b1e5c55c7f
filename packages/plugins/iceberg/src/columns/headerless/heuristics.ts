// The state that a table needs to follow renames in records without the columns header: event topics, Debezium, and
// release 0.5 of our own source. diff.ts is the stateless counterpart for a single struct.

import { isChangeEvent, isObject, type Settings } from '@odradek/connect'
import type { TableSchema } from '../../data/types.ts'
import type { ColumnOptions, SourceRow } from '../options.ts'
import type { Advise } from '../rules.ts'
import { CarriedRules, type RuledFields } from './carried-rules.ts'
import { EarlierChanges } from './earlier-changes.ts'
import { describeIdleRenames, findDueRenames, renamesToFormerName } from './given-renames.ts'
import { OmittedFields } from './omitted-fields.ts'

/** Part of the table property `odradek.columns`. */
export interface StoredHeuristics {
  readonly rules?: Settings | undefined
  readonly ruledFields?: RuledFields | undefined
  readonly omitted?: readonly string[] | undefined
}

interface HeuristicsOptions {
  readonly formerNames: ColumnOptions['formerNames']
  readonly advise: Advise
  /** Whether a rule follows a column number, and so needs no heuristic. */
  isBound(path: string): boolean
}

export class Heuristics {
  readonly omitted: OmittedFields
  readonly #schema: TableSchema | undefined
  readonly #formerNames: ColumnOptions['formerNames']
  readonly #carried: CarriedRules
  readonly #earlierChanges: EarlierChanges
  /** A schemaless record with a column's former name would fit, even though a setting asks for a rename. */
  readonly #awaitsFormerName: boolean

  constructor(
    schema: TableSchema | undefined,
    stored: StoredHeuristics,
    { formerNames, advise, isBound }: HeuristicsOptions
  ) {
    this.#schema = schema
    this.#formerNames = formerNames
    this.#carried = new CarriedRules(stored.rules ?? {}, stored.ruledFields, formerNames)
    this.#earlierChanges = new EarlierChanges(schema)
    this.#awaitsFormerName = renamesToFormerName(schema, formerNames)
    this.omitted = new OmittedFields(stored.omitted ?? [], this.#carried.rules, advise, isBound)
  }

  /** The given rules, and their copies for renamed fields. */
  get rules(): Settings {
    return this.#carried.rules
  }

  get stored(): StoredHeuristics {
    const { known } = this.omitted
    return { rules: this.rules, ruledFields: this.#carried.fields, omitted: known.length > 0 ? known : undefined }
  }

  get hasUnstoredState(): boolean {
    return this.#carried.changes > 0 || this.omitted.needsPlan
  }

  get ruleNotes(): readonly string[] {
    return this.#carried.notes
  }

  get renameNotes(): string[] {
    return describeIdleRenames(this.#schema, this.#formerNames)
  }

  /** Returns the row under the table's current field names. */
  see(given: SourceRow, onRulesChanged: () => void): SourceRow {
    const row = this.#earlierChanges.withPresentNames(given)
    if (this.#carried.see(row.schema, { followsNumbers: !row.isChange && !isChangeEvent(row.value) })) onRulesChanged()
    return row
  }

  /** Continues these rules by name, after a different source table has replaced the one with these columns. */
  takeOver(rules: Settings, columnNames: readonly string[]): void {
    Object.assign(this.#carried.rules, rules)
    this.omitted.unbind(columnNames)
  }

  /** Whether a rename setting may apply to this schemaless row. */
  mayRename({ value }: SourceRow): boolean {
    if (!this.#formerNames?.size || !isObject(value)) return false
    return (
      this.#awaitsFormerName ||
      findDueRenames(this.#schema?.fields ?? [], Object.keys(value), this.#formerNames).size > 0
    )
  }
}
