// JSON as Java's tools print it, one object a line.
import { rawJson } from '@odradek/base'
import type { ToolIo } from './tool-io.ts'

/**
 * Numbers that JavaScript cannot print: longs beyond 2^53, doubles with Java's `.0`. JSON has no NaN and no Infinity,
 * so they are strings.
 */
export const digits = (text: string): unknown => (/^(NaN|-?Infinity)$/.test(text) ? text : rawJson(text))

/** For JSON.stringify: writes longs beyond 2^53 with all their digits. */
export const exactNumbers = (_name: string, value: unknown): unknown =>
  typeof value === 'bigint' ? digits(String(value)) : value

/** An event of the verifiable tools: with the time and its name first. */
export function printEvent(io: ToolIo, name: string, fields: object = {}): void {
  io.out(`${JSON.stringify({ timestamp: Date.now(), name, ...fields })}\n`)
}
