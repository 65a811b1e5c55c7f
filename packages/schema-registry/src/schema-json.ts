// The JSON in which Avro schemas and JSON Schemas are written.
import { parseExactJson } from '@odradek/base'

const DEPTH_MAX = 200

export function parseSchemaJson(text: string): unknown {
  checkDepth(JSON.parse(text), 0)
  return parseExactJson(text)
}

function checkDepth(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null) return
  if (depth >= DEPTH_MAX) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`)
  for (const child of Object.values(value)) checkDepth(child, depth + 1)
}
