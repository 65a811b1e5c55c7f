// A record of a JSON Schema is JSON already, and its numbers keep their digits.
import { isJsonObject, parseExactJson } from '@odradek/base'
import { type JsonMapping, parseCell } from '../json-values.ts'
import type { SchemaTexts } from '../types.ts'
import { JsonSchemaModel } from './model.ts'
import { compileValidator } from './validator.ts'

export function jsonSchemaMapping(schema: SchemaTexts): JsonMapping {
  const model = new JsonSchemaModel(schema)
  const check = compileValidator(model, { followsNullable: true })
  return {
    print(payload) {
      const text = payload.toString()
      check(JSON.parse(text))
      return text.includes('\n') ? JSON.stringify(parseExactJson(text)) : text
    },
    encode(text) {
      check(JSON.parse(text))
      return [Buffer.from(text)]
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
