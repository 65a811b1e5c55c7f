import assert from 'node:assert/strict'
import type { Registry } from '../src/index.ts'

export const record = (fields: object[], name = 'R'): string => JSON.stringify({ type: 'record', name, fields })
export const int = (name: string, more = {}) => ({ name, type: 'int', ...more })

/** `line` is a method and a path. */
export async function call(registry: Registry, line: string, body?: unknown) {
  const [method, url] = line.split(' ')
  const response = await registry.handle({ method, url, headers: {}, body: JSON.stringify(body) })
  return JSON.parse(response.body || 'null')
}

export type Step = [line: string, expected: unknown, body?: unknown]

/** A number is an error code, and an object has some fields of the response. */
export async function expect(registry: Registry, steps: Step[]): Promise<void> {
  for (const [line, expected, body] of steps) {
    const response = await call(registry, line, body)
    const what = `${line}: ${JSON.stringify(response)}`
    if (typeof expected === 'number') assert.equal(response.error_code ?? response, expected, what)
    else if (expected instanceof RegExp) assert.match(what, expected)
    else if (Array.isArray(expected)) assert.deepEqual(response, expected, what)
    else assert.deepEqual(response, { ...response, ...(expected as object) }, what)
  }
}
