// Preserves Java's distinction between floats and integers in schemaless values.
//
// Even without a schema, Java knows that 10.0 is a Double, and systems that infer types from JSON depend on that.
// Connectors receive plain numbers, so a float marker ("mark") is recorded on the containing object or array. A
// top-level number uses the marker as its schema.

import { doubleToString, floatToString } from '@odradek/java'
import type { Schema } from './schema.ts'
import { type ConnectObject, type ConnectValue, isObject } from './value.ts'

const FLOAT32_MARK: Schema = { type: 'FLOAT32', optional: true }
const FLOAT64_MARK: Schema = { type: 'FLOAT64', optional: true }
const marks = new WeakMap<object, Map<string, Schema>>()

/** An entry of a schemaless map. The third element is ignored unless it is a float marker. */
export type MarkedEntry = readonly [name: string, value: ConnectValue, mark?: Schema | null]

/** Formats like Java ("1.0", "1.0E10"), because the string becomes part of serialized JSON and headers. */
export function formatFloat(value: number, bits: 32 | 64): string {
  return bits === 32 ? floatToString(value) : doubleToString(value)
}

/** Returns null for a number that needs no marker, because it is written as a double anyway. */
export function floatMark(value: number, bits: 32 | 64): Schema | null {
  return bits === 32 ? FLOAT32_MARK : Number.isInteger(value) ? FLOAT64_MARK : null
}

/** Returns null for a float marker, because Java would have no schema there. */
export function withoutMark(schema: Schema | null): Schema | null {
  return schema === FLOAT32_MARK || schema === FLOAT64_MARK ? null : schema
}

export function setMark(container: object, key: string | number, mark: Schema | null | undefined): void {
  if (mark === FLOAT32_MARK || mark === FLOAT64_MARK)
    marks.set(container, (marks.get(container) ?? new Map()).set(String(key), mark))
}

/** Ignores the marker if a connector has replaced the number with a value of another type. */
export function markAt(container: object, key: ConnectValue, value: ConnectValue): Schema | null {
  return typeof value === 'number' ? (marks.get(container)?.get(String(key)) ?? null) : null
}

export function markedEntries(object: ConnectObject): MarkedEntry[] {
  const entries = Object.entries(object)
  return marks.has(object) ? entries.map(([name, value]) => [name, value, markAt(object, name, value)]) : entries
}

/** A later entry replaces an earlier entry with the same name, including its marker. */
export function markedObject(entries: readonly MarkedEntry[]): ConnectObject {
  const object: ConnectObject = Object.fromEntries(entries)
  for (const [name, , mark] of entries) {
    marks.get(object)?.delete(name)
    setMark(object, name, mark)
  }
  return object
}

/** Copies the float markers of all numbers that `copy` has at the same path as `original`. */
export function copyFloatMarks(original: ConnectValue, copy: ConnectValue): void {
  const isContainer = (value: ConnectValue): value is ConnectObject => isObject(value) || Array.isArray(value)
  if (original === copy || !isContainer(original) || !isContainer(copy)) return
  for (const [key, value] of Object.entries(copy)) {
    if (!Object.hasOwn(original, key)) continue
    if (typeof value !== 'number') copyFloatMarks(original[key], value)
    else if (value === original[key]) setMark(copy, key, markAt(original, key, value))
  }
}
