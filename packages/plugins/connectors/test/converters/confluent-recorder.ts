// `node packages/plugins/connectors/test/converters/confluent-recorder.ts CLASS_PATH` records the results of Confluent's
// converters and serializers. The class path needs those three converters (8.3.1 was used) and their dependencies.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { SchemaAndValue, Settings } from '@odradek/connect'
import { parseProtobufFile } from '@odradek/schema-registry/internal'
import { avroFormat } from '../../src/converters/avro.ts'
import type { Format } from '../../src/converters/format.ts'
import { jsonSchemaFormat } from '../../src/converters/json-schema.ts'
import { protobufFormat, protobufOptions } from '../../src/converters/protobuf.ts'
import { PRODUCER_CASES, type ProducerCase, SOURCE_CASES, type SourceCase } from './confluent-cases.ts'
import { show, showSchema } from './confluent-values.ts'

export type Case = SourceCase | ProducerCase
export const CASES: readonly Case[] = [...SOURCE_CASES, ...PRODUCER_CASES]
export const RECORDED = join(import.meta.dirname, 'confluent-results.jsonl')

/** A registered schema, and the bytes of a record after its schema id. */
export interface Written {
  readonly text: string
  readonly hex: string
}

export interface Result {
  readonly name: string
  /** Absent if Confluent fails to write the record. */
  readonly written?: Written
  /** What Confluent's converter reads from `written`. Absent if it fails. */
  readonly read?: { readonly value: unknown; readonly shape: string }
  /** The digest of what Odradek writes by default, and whether Confluent's converter reads the same value from it. */
  readonly ours?: { readonly digest: string; readonly isSameValue: boolean }
}

export const caseName = ({ type, name }: Case): string => `${type} ${name}`

function createFormat({ type }: Case, settings: Settings): Format {
  if (type === 'PROTOBUF') return protobufFormat(protobufOptions(settings), parseProtobufFile)
  return type === 'AVRO' ? avroFormat(settings) : jsonSchemaFormat(settings)
}

export function write(given: Case, { schema, value }: SchemaAndValue, more: Settings = {}): Written {
  const format = createFormat(given, { ...given.settings, ...more })
  const { text } = format.describe(schema)
  const bytes = format.writer(schema, { schemaType: given.type, schema: text, imports: [] })(value)
  return { text, hex: Buffer.from(bytes).toString('hex') }
}

export function read(given: Case, { text, hex }: Written, more: Settings = {}): SchemaAndValue {
  const format = createFormat(given, { ...given.settings, ...more })
  return format.reader({ schemaType: given.type, schema: text, imports: [] }, 1)(Buffer.from(hex, 'hex'))
}

export function attempt<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}

export const digest = (value: unknown, keys?: string[]): string =>
  createHash('sha256').update(JSON.stringify(value, keys)).digest('hex').slice(0, 10)

/** The digest of what a sink derives its columns from. */
export const shape = (shown: unknown): string =>
  digest(shown, ['type', 'name', 'optional', 'fields', 'schema', 'keys', 'values'])

function record(classPath: string): Result[] {
  type Response = Written & { error?: string; schema: unknown; value: unknown }
  const ask = (requests: (object | undefined)[]): (Response | undefined)[] => {
    const lines = requests.map((request, at) =>
      JSON.stringify({ type: CASES[at].type, settings: CASES[at].settings, ...request })
    )
    const options = { input: `${lines.join('\n')}\n`, encoding: 'utf8', maxBuffer: 2 ** 26 } as const
    return execFileSync('java', ['-cp', classPath, join(import.meta.dirname, 'ConfluentOracle.java')], options)
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
      .map((response) => (response.error === undefined ? response : undefined))
  }
  const theirs = ask(
    CASES.map((one) =>
      'text' in one
        ? { action: 'serialize', text: one.text, json: one.json }
        : { action: 'write', schema: showSchema(one.schema), value: show(one.value) }
    )
  )
  const ours = CASES.map((one) => ('text' in one ? undefined : attempt(() => write(one, one))))
  const [fromTheirs, fromOurs] = [theirs, ours].map((all) => ask(all.map((one) => one && { action: 'read', ...one })))

  return CASES.map((one, at) => {
    const [written, own, other] = [theirs[at], fromTheirs[at], fromOurs[at]]
    const expected = own === undefined && 'value' in one ? show(one.value) : own?.value
    return {
      name: caseName(one),
      written: written && {
        ...written,
        text: one.type === 'PROTOBUF' ? written.text.replace(/\s+/g, ' ') : written.text
      },
      read: own && { value: own.value, shape: shape(own.schema) },
      ours: ours[at] && { digest: digest(ours[at]), isSameValue: isDeepStrictEqual(other?.value, expected) }
    }
  })
}

if (import.meta.filename === process.argv[1]) {
  const lines = record(process.argv[2]).map((result) => `${JSON.stringify(result)}\n`)
  writeFileSync(RECORDED, lines.join(''))
}
