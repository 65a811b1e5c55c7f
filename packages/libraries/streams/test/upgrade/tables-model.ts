// The model of tables.sim.ts: a program as data, and the results that it must have. It imports nothing from the product.

export const KEYS = ['k0', 'k1', 'k2', 'k3', 'k4']
export const INPUTS = ['a', 'b', 'c']
export const HOUR_MS = 3_600_000
export const KEY_JOINS = ['join', 'leftJoin', 'outerJoin'] as const
export const KINDS = [...KEY_JOINS, 'foreignJoin', 'foreignLeftJoin', 'filter', 'map', 'count', 'suppress'] as const

export interface Table {
  readonly name: string
  readonly kind: (typeof KINDS)[number]
  readonly parents: readonly string[]
  hasStore: boolean
  format: 'inherited' | 'schema' | 'string' | 'json'
}

export interface Program {
  /** Parents come before their children. */
  tables: Table[]
  schemaVersion: number
  /** The table that a stream is joined with. */
  probed: string
  /** A stream-stream join, a global table join, and a windowed count with final results. */
  readonly events?: { join: (typeof KEY_JOINS)[number]; windowHours: number }
  readonly renames: { store: string; previousStore: string }[]
}

export type Rows = Record<string, string>

const checksum = (value: string): number => Buffer.from(value).reduce((sum, byte) => sum + byte, 0)
export const isWanted = (value: string): boolean => checksum(value) % 4 > 0
export const pickGroup = (value: string): string => KEYS[checksum(value) % 3]
export const pickForeignKey = (value: string): string | null => KEYS[checksum(value) % 6] ?? null
export const pair = (left?: string | null, right?: string | null): string => `(${left ?? '-'} ${right ?? '-'})`

function computeRow(kind: Table['kind'], key: string, [left, right]: readonly Rows[]): string | undefined {
  const value = left[key]
  if (kind === 'count') {
    const { length } = Object.values(left).filter((each) => pickGroup(each) === key)
    return length === 0 ? undefined : String(length)
  }
  if (kind === 'outerJoin') return (value ?? right[key]) && pair(value, right[key])
  if (value === undefined || kind === 'suppress') return value
  if (kind === 'filter') return isWanted(value) ? value : undefined
  if (kind === 'map') return `${value}'`

  const partner = right[kind.startsWith('foreign') ? (pickForeignKey(value) ?? '') : key]
  return partner === undefined && (kind === 'join' || kind === 'foreignJoin') ? undefined : pair(value, partner)
}

/** Computes every table from the current input tables, regardless of earlier versions. */
export function computeTables({ tables }: Program, inputs: Record<string, Rows>): Record<string, Rows> {
  const all = structuredClone(inputs)
  for (const { name, kind, parents } of tables) {
    const sources = parents.map((parent) => all[parent])
    all[name] = {}
    for (const key of KEYS) setRow(all[name], key, computeRow(kind, key, sources))
  }
  return all
}

export function setRow(rows: Rows, key: string, value: string | null | undefined): void {
  if (value === null || value === undefined) delete rows[key]
  else rows[key] = value
}

/** Each hour, both streams get a record without a partner, and the right one gets the partner of the previous hour. */
export class Events {
  readonly expected: string[] = []
  hour = -1
  #window: { start: number; count: number } | undefined

  discardWindows(): void {
    this.#window = undefined
  }

  /** Returns the keys to send. */
  advance({ join, windowHours }: NonNullable<Program['events']>): Record<'left' | 'right', string[]> {
    const hour = ++this.hour
    this.expected.push(pair(`p${hour}`, 'global'))
    if (hour >= 1) this.expected.push(pair(`p${hour - 1}`, `p${hour - 1}`))
    if (hour >= 2 && join !== 'join') this.expected.push(pair(`l${hour - 2}`, null))
    if (hour >= 2 && join === 'outerJoin') this.expected.push(pair(null, `r${hour - 2}`))

    const start = hour - (hour % windowHours)
    if (this.#window?.start !== start) {
      if (this.#window !== undefined) this.expected.push(`${this.#window.count} from hour ${this.#window.start}`)
      this.#window = { start, count: 0 }
    }
    this.#window.count++
    return { left: [`p${hour}`, `l${hour}`], right: hour === 0 ? ['r0'] : [`p${hour - 1}`, `r${hour}`] }
  }
}
