// Copies the rules of a renamed field to its new name, so that an excluded field stays excluded.

import type { Field, Schema, Settings } from '@odradek/connect'
import type { NumberSpan } from '../../data/types.ts'
import { fieldTag, NO_VERSION } from '../identify.ts'
import { childPath } from '../options.ts'
import { NO_RULE } from '../rules.ts'
import { endSpan, extendSpan, isNumberOf, isWithinSpan } from './field-history.ts'

/** What a table remembers about the fields with rules. They may have no column that could remember it. */
export interface RuledFields {
  /** By Protobuf's number, all names of its field. */
  readonly numbers: Record<string, NumberSpan & { readonly names: readonly string[] }>
  /**
   * By path, the other fields that had its name as an alias when the field was first seen, or have got its rules since.
   */
  readonly aliasHolders: Record<string, readonly string[]>
}

/** A struct of a record, at a path that rules lead to. */
interface Place {
  readonly struct: Schema
  readonly parent: string
  readonly version: number
  readonly followsNumbers: boolean
}

const isWithin = (path: string, parent: string): boolean => path === parent || path.startsWith(`${parent}.`)

export class CarriedRules {
  /** By path, the oldest first. `auto` stays among them, so that a rule that was removed is not carried again. */
  readonly rules: Record<string, string>
  readonly notes: string[] = []
  /** Counts the changes of `rules` and `fields`. */
  changes = 0
  readonly #fields: RuledFields
  readonly #formerNames: ReadonlyMap<string, string>
  readonly #seen = new WeakSet<Schema>()

  /** `formerNames` are the renames of the settings, by the new path. */
  constructor(rules: Settings, fields?: RuledFields, formerNames: ReadonlyMap<string, string> = new Map()) {
    this.rules = { ...rules }
    this.#formerNames = formerNames
    this.#fields = { numbers: { ...fields?.numbers }, aliasHolders: { ...fields?.aliasHolders } }
    for (const [path, former] of formerNames) this.#carry(path.slice(0, path.lastIndexOf('.') + 1) + former, path)
  }

  /** Undefined while there is nothing to remember. */
  get fields(): RuledFields | undefined {
    return Object.values(this.#fields).some((part) => Object.keys(part).length > 0) ? this.#fields : undefined
  }

  /** Looks for renames in the schema of a record. True if it has changed something. */
  see(schema: Schema | null, { followsNumbers }: { followsNumbers: boolean }): boolean {
    if (schema === null || this.#seen.has(schema)) return false
    this.#seen.add(schema)

    const changesBefore = this.changes
    this.#visit({ struct: schema, parent: '', version: schema.version ?? NO_VERSION, followsNumbers })
    return this.changes > changesBefore
  }

  /** Visits only paths with rules, so it terminates for recursive types. */
  #visit(place: Place): void {
    const { struct, parent } = place
    if (struct.values) this.#visit({ ...place, struct: struct.values })
    this.#endNumbers(place)

    for (const field of struct.fields ?? []) {
      const path = childPath(parent, field.name)
      const formerNames = [...this.#formerByAlias(place, field), ...this.#formerByNumber(place, field)]
      const isNewField = this.#formerNames.get(path) === field.name
      const formerPaths = isNewField ? [] : formerNames.map((former) => childPath(parent, former))
      for (const former of this.#latestFirst(formerPaths)) this.#carry(former, path)
      if (!Object.keys(this.rules).some((each) => isWithin(each, path))) continue

      this.#rememberNumber(place, field)
      this.#visit({ ...place, struct: field.schema, parent: path })
    }
    this.#rememberAliasHolders(place)
  }

  /** An alias that another field has as its name counts only if it is new: then the name was passed on. */
  #formerByAlias({ struct, parent }: Place, { name, aliases = [] }: Field): string[] {
    return aliases.filter((alias) => {
      const isGone = !struct.fields?.some((field) => field.name === alias)
      const holders = this.#aliasHolders(childPath(parent, alias))
      return isGone || (holders !== undefined && ![name, ...aliases].some((each) => holders.includes(each)))
    })
  }

  #rememberAliasHolders({ struct, parent, followsNumbers }: Place): void {
    const { fields = [] } = struct
    for (const { name, schema } of followsNumbers ? fields : []) {
      const path = childPath(parent, name)
      const hasRules = Object.keys(this.rules).some((each) => isWithin(each, path))
      if (!hasRules || fieldTag(struct, { name, schema }) !== undefined) continue

      const known = this.#aliasHolders(path)
      const holders = fields.filter(({ aliases }) => aliases?.includes(name)).map((field) => field.name)
      const all = [...new Set([...(known ?? []), ...holders])]
      if (all.length === known?.length) continue
      Object.defineProperty(this.#fields.aliasHolders, path, { value: all, enumerable: true, configurable: true })
      this.changes++
    }
  }

  #aliasHolders(path: string): readonly string[] | undefined {
    return Object.hasOwn(this.#fields.aliasHolders, path) ? this.#fields.aliasHolders[path] : undefined
  }

  #formerByNumber({ struct, version, followsNumbers }: Place, field: Field): readonly string[] {
    const known = followsNumbers ? this.#fields.numbers[fieldTag(struct, field) ?? ''] : undefined
    const isSameField = known !== undefined && (version === NO_VERSION || isWithinSpan(known, version))
    return isSameField ? known.names : []
  }

  #rememberNumber(place: Place, field: Field): void {
    const number = place.followsNumbers ? fieldTag(place.struct, field) : undefined
    if (number === undefined) return

    const known = this.#fields.numbers[number]
    const names = this.#formerByNumber(place, field)
    const span = extendSpan(known, place.version)
    const isOlderField = known !== undefined && span === known && names.length === 0
    if (isOlderField || (span === known && names.includes(field.name))) return

    this.#fields.numbers[number] = { ...span, names: [...new Set([...names, field.name])] }
    this.changes++
  }

  /** Without versions a struct that lacks a number may be an older one, so the rules still follow the number. */
  #endNumbers({ struct, version, followsNumbers }: Place): void {
    if (version === NO_VERSION || !followsNumbers || struct.fields === undefined) return
    const present = new Set(struct.fields.map((field) => fieldTag(struct, field)))

    for (const [number, known] of Object.entries(this.#fields.numbers)) {
      const span = isNumberOf(struct, number) && !present.has(number) ? endSpan(known, version) : known
      if (span === known) continue
      this.#fields.numbers[number] = { ...span, names: known.names }
      this.changes++
    }
  }

  /** After several renames the last name has the rules that count. Aliases have no order, but the rules have. */
  #latestFirst(formerPaths: readonly string[]): string[] {
    const rank = (former: string) => Object.keys(this.rules).findIndex((path) => isWithin(path, former))
    return formerPaths.toSorted((a, b) => rank(b) - rank(a))
  }

  #carry(from: string, to: string): void {
    for (const [path, text] of Object.entries(this.rules)) {
      const newPath = to + path.slice(from.length)
      if (!isWithin(path, from) || Object.hasOwn(this.rules, newPath)) continue

      this.rules[newPath] = text
      if (text !== NO_RULE) this.notes.push(`The field ${newPath} was ${path}, and keeps the setting ${text}`)
      this.changes++
    }
  }
}
