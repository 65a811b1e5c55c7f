// Floating point numbers as Java has them.
//
// Without a schema Java still knows that 10.0 is a Double, and systems that derive their types from JSON depend on it.
// Connectors get plain numbers, so the object or array that contains such a number remembers it. A number without a
// container gets the mark as its schema.

import { doubleToString, floatToString } from '@odradek/java'
import type { Schema } from './schema.ts'
import { type ConnectObject, type ConnectValue, isObject } from './value.ts'

const FLOAT32_MARK: Schema = { type: 'FLOAT32', optional: true }
const FLOAT64_MARK: Schema = { type: 'FLOAT64', optional: true }
const marks = new WeakMap<object, Map<string, Schema>>()

/** An entry of a map without a schema. A third item that is no mark is ignored. */
export type MarkedEntry = readonly [name: string, value: ConnectValue, mark?: Schema | null]

/** "1.0", "1.0E10": the text is part of the bytes that JSON and headers have. */
export function formatFloat(value: number, bits: 32 | 64): string {
  return bits === 32 ? floatToString(value) : doubleToString(value)
}

/** Null for a number that is written as a double anyway. */
export function floatMark(value: number, bits: 32 | 64): Schema | null {
  return bits === 32 ? FLOAT32_MARK : Number.isInteger(value) ? FLOAT64_MARK : null
}

/** Null for a mark, which is no schema to Java. */
export function withoutMark(schema: Schema | null): Schema | null {
  return schema === FLOAT32_MARK || schema === FLOAT64_MARK ? null : schema
}

export function setMark(container: object, key: string | number, mark: Schema | null | undefined): void {
  if (mark === FLOAT32_MARK || mark === FLOAT64_MARK)
    marks.set(container, (marks.get(container) ?? new Map()).set(String(key), mark))
}

/** A connector may have put another type of value in the place of the number. */
export function markAt(container: object, key: ConnectValue, value: ConnectValue): Schema | null {
  return typeof value === 'number' ? (marks.get(container)?.get(String(key)) ?? null) : null
}

export function markedEntries(object: ConnectObject): MarkedEntry[] {
  const entries = Object.entries(object)
  return marks.has(object) ? entries.map(([name, value]) => [name, value, markAt(object, name, value)]) : entries
}

/** A later entry replaces an earlier one of its name, with its mark. */
export function markedObject(entries: readonly MarkedEntry[]): ConnectObject {
  const object: ConnectObject = Object.fromEntries(entries)
  for (const [name, , mark] of entries) {
    marks.get(object)?.delete(name)
    setMark(object, name, mark)
  }
  return object
}

/** Numbers that a copy has in the same places as its original remain floats. */
export function copyFloatMarks(original: ConnectValue, copy: ConnectValue): void {
  const isContainer = (value: ConnectValue): value is ConnectObject => isObject(value) || Array.isArray(value)
  if (original === copy || !isContainer(original) || !isContainer(copy)) return
  for (const [key, value] of Object.entries(copy)) {
    if (!Object.hasOwn(original, key)) continue
    if (typeof value !== 'number') copyFloatMarks(original[key], value)
    else if (value === original[key]) setMark(copy, key, markAt(original, key, value))
  }
}
