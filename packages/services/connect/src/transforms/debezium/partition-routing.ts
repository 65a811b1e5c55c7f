// PartitionRouting: chooses the partition of a change by the sum of Java's hashes of some of its fields.

import { javaStringHash } from '@odradek/base'
import { isChangeEvent } from '../../data/change-event.ts'
import { Decimal } from '../../data/decimal.ts'
import { DataError, findField } from '../../data/schema.ts'
import { describeKind, isObject } from '../../data/value.ts'
import type { Settings } from '../../settings.ts'
import { type Content, ownField, recordContent, type Transform, valueOrDefault } from '../transform.ts'
import { partitionSettings } from './settings.ts'

const INT_MAX = 2 ** 31 - 1

export function partitionRouting(settings: Settings): Transform {
  const paths = partitionSettings.get(settings, 'partition.payload.fields').map((path) => path.split(/\s*\.\s*/))
  const partitions = partitionSettings.get(settings, 'partition.topic.num')
  partitionSettings.get(settings, 'partition.hash.function')
  return (record) => {
    const { value, valueSchema } = record
    if (valueSchema === null || !isChangeEvent(value) || value.op === 't') return record
    const row = value.op === 'd' ? 'before' : 'after'
    const fields = paths
      .map((path) => path.map((step, at) => (step === 'change' && at < path.length - 1 ? row : step)))
      .map((path) => path.reduce(structField, recordContent(record, 'value')))
      .filter((field) => field.value !== null)
    if (fields.length === 0) return record
    const hash = fields.reduce((sum, field) => (sum + javaHash(field)) | 0, 0) & INT_MAX
    return { ...record, partition: (hash % INT_MAX) % partitions }
  }
}

function structField({ schema, value }: Content, name: string): Content {
  const field = schema === null ? undefined : findField(schema, name)
  if (field === undefined || !isObject(value)) return { schema: null, value: null }
  return { schema: field.schema, value: valueOrDefault(field.schema, ownField(value, name), 'all') }
}

const longHash = (bits: bigint): number => Number(BigInt.asIntN(32, bits ^ (bits >> 32n)))

function javaHash({ schema, value }: Content): number {
  if (typeof value === 'string') return javaStringHash(value)
  if (typeof value === 'boolean') return value ? 1231 : 1237
  if (value instanceof Date) return longHash(BigInt(value.getTime()))
  if (value instanceof Decimal) return Math.imul(31, bigIntegerHash(value.unscaled)) + value.scale
  if (typeof value !== 'number' && typeof value !== 'bigint')
    throw new DataError(`A partition cannot be chosen by ${describeKind(value)}`)
  if (schema?.type === 'FLOAT32') return new Int32Array(Float32Array.of(Number(value)).buffer)[0]
  if (schema?.type === 'FLOAT64') return longHash(new BigInt64Array(Float64Array.of(Number(value)).buffer)[0])
  return schema?.type === 'INT64' ? longHash(BigInt(value)) : Number(value)
}

function bigIntegerHash(number: bigint): number {
  if (number < 0n) return -bigIntegerHash(-number)
  const hex = number.toString(16)
  const words = hex.padStart(Math.ceil(hex.length / 8) * 8, '0').match(/.{8}/g) ?? []
  return words.reduce((hash, word) => (Math.imul(31, hash) + Number.parseInt(word, 16)) | 0, 0)
}
