// A record of a JSON Schema is JSON already, and its numbers keep their digits.

import { isJsonObject, parseExactJson } from '@odradek/base'
import { type JsonMapping, type MappingOptions, parseCell } from '../json-values.ts'
import { mappingTraits } from '../mapping-traits.ts'
import type { SchemaTexts } from '../types.ts'
import { createConfluentRewriter } from './confluent-json.ts'
import { JsonSchemaModel } from './model.ts'
import { compileValidator } from './validator.ts'

export function jsonSchemaMapping(schema: SchemaTexts, options: MappingOptions = {}): JsonMapping {
  const { rewritesJsonValues } = mappingTraits(options.matchConfluent ?? false)
  const model = new JsonSchemaModel(schema)
  const check = compileValidator(model, { followsNullable: true })
  const rewrite = rewritesJsonValues ? createConfluentRewriter(model, schema) : undefined
  return {
    print(payload) {
      const text = payload.toString()
      // Confluent's proxy stores defaults without checking them, and reads without checking.
      const value = JSON.parse(text)
      if (!rewritesJsonValues) check(value)
      return text.includes('\n') ? JSON.stringify(parseExactJson(text)) : text
    },
    encode(text) {
      check(JSON.parse(text))
      return [Buffer.from(rewrite?.(text) ?? text)]
    },
    readCell(field, cell) {
      const types = model
        .parts(model.root)
        .flatMap(({ properties }) => (isJsonObject(properties) ? model.parts(properties[field]) : []))
        .flatMap((part) => part.type ?? (Array.isArray(part.enum) ? part.enum.map((each) => typeof each) : []))
      if (types.length === 0 || types.includes('string')) return cell
      return cell === '' && !types.includes('null') ? undefined : parseCell(cell)
    }
  }
}
