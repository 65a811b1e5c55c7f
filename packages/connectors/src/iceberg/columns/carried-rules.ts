// Carries the rules of a renamed field to its new name. Otherwise a field that was left out would be written from then on.

import type { Schema, Settings } from '@odradek/connect'
import { fieldNumber } from './field-history.ts'
import { childPath } from './options.ts'
import { NO_RULE } from './rules.ts'

const isWithin = (path: string, parent: string): boolean => path === parent || path.startsWith(`${parent}.`)

export class CarriedRules {
  /** By path, the oldest first. `auto` stays among them, so that a rule that was taken back is not carried again. */
  readonly rules: Record<string, string>
  /** By Protobuf's number, all names of a field with rules, with commas. It may have no column to remember them. */
  readonly names: Record<string, string>
  readonly notes: string[] = []
  /** Counts the changes of `rules` and `names`. */
  changes = 0
  readonly #seen = new WeakSet<Schema>()

  /** `formerNames` are the renames of the settings, by the new path. */
  constructor(rules: Settings, names: Settings = {}, formerNames: ReadonlyMap<string, string> = new Map()) {
    this.rules = { ...rules }
    this.names = { ...names }
    for (const [path, former] of formerNames) this.#carry(path.slice(0, path.lastIndexOf('.') + 1) + former, path)
  }

  /** Looks for renames in the schema of a record. True if it has changed something. */
  see(schema: Schema | null, { followsNumbers }: { followsNumbers: boolean }): boolean {
    if (schema === null || this.#seen.has(schema)) return false
    this.#seen.add(schema)

    const changesBefore = this.changes
    this.#visit(schema, '', followsNumbers)
    return this.changes > changesBefore
  }

  /** Goes only where rules lead, so it ends in a recursive type too. */
  #visit(struct: Schema, parent: string, followsNumbers: boolean): void {
    if (struct.values) this.#visit(struct.values, parent, followsNumbers)
    const fields = struct.fields ?? []
    const isGone = (name: string): boolean => !fields.some((field) => field.name === name)

    for (const field of fields) {
      const path = childPath(parent, field.name)
      const number = followsNumbers ? fieldNumber(struct, field) : undefined
      const knownNames = number === undefined ? [] : (this.names[number]?.split(',') ?? [])
      const formerNames = [...(field.aliases ?? []), ...knownNames].filter(isGone)
      const formerPaths = formerNames.map((former) => childPath(parent, former))
      for (const former of this.#latestFirst(formerPaths)) this.#carry(former, path)
      if (!Object.keys(this.rules).some((each) => isWithin(each, path))) continue

      if (number !== undefined && !knownNames.includes(field.name)) {
        this.names[number] = [...knownNames, field.name].join()
        this.changes++
      }
      this.#visit(field.schema, path, followsNumbers)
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
