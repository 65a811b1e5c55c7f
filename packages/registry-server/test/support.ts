import type { Registry } from '../src/index.ts'

export const record = (fields: object[], name = 'R'): string => JSON.stringify({ type: 'record', name, fields })
export const int = (name: string, more = {}) => ({ name, type: 'int', ...more })

/** `line` is a method and a path. */
export async function call(registry: Registry, line: string, body?: unknown) {
  const [method, url] = line.split(' ')
  const response = await registry.handle({ method, url, headers: {}, body: JSON.stringify(body) })
  return JSON.parse(response.body || 'null')
}
