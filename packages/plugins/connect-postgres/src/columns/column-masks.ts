// The settings column.mask.* and column.truncate.*, which hide or shorten columns in values.

import { createHash, getHashes } from 'node:crypto'
import { ConfigError, type ConnectValue, type Schema, type Settings } from '@odradek/connect'
import { type NamePattern, namePatterns } from '../name-patterns.ts'

export interface ColumnMask {
  readonly patterns: readonly NamePattern[]
  /** Undefined when a truncation does not apply to the column. `length` is the declared one, or infinite. */
  fit(schema: Schema, length: number): FittedMask | undefined
}

export interface FittedMask {
  readonly parameters: Readonly<Record<string, string>>
  apply(value: ConnectValue): ConnectValue
}

const MASKED = { masked: 'true' }

/** The mask of a column that is not a string, and so cannot hold asterisks or a hash. */
export const NULL_MASK: FittedMask = { parameters: MASKED, apply: () => null }

/** Masks come before truncations, and shorter truncations before longer ones, since only the first match applies. */
export function readColumnMasks(settings: Settings): ColumnMask[] {
  return Object.keys(settings)
    .filter((name) => /^column\.(?:mask|truncate)\./.test(name))
    .sort()
    .sort((a, b) => keptLength(a) - keptLength(b))
    .map((name) => ({ patterns: namePatterns(name, settings[name]), fit: readMask(name) }))
}

const keptLength = (name: string): number => Number(/^column\.truncate\.to\.(\d+)/.exec(name)?.[1] ?? -1)

function readMask(name: string): ColumnMask['fit'] {
  const [, kind, digits] = /^column\.(mask\.with|truncate\.to)\.(\d{1,6})\.chars$/.exec(name) ?? []
  const count = Number(digits)
  if (kind === 'mask.with')
    return ({ type }) => (type === 'STRING' ? { parameters: MASKED, apply: () => '*'.repeat(count) } : NULL_MASK)
  if (kind === 'truncate.to') {
    const apply = (value: ConnectValue) =>
      typeof value === 'string' || value instanceof Uint8Array ? value.slice(0, count) : value
    return (schema, length) =>
      schema.type === 'STRING' || (schema.type === 'BYTES' && schema.name === undefined)
        ? { parameters: length > count ? { truncateLength: digits } : ({} as Record<string, string>), apply }
        : undefined
  }
  const [, v2, javaName = '', salt] = /^column\.mask\.hash\.(v2\.)?([^.]+)\.with\.salt\.(.+)$/.exec(name) ?? []
  const algorithm = javaName.toLowerCase().replace(/^sha-/, 'sha').replace('/', '-')
  if (!getHashes().includes(algorithm))
    throw ConfigError.forSetting({ setting: name, problem: 'This is not a known mask or hash algorithm' })
  const digest = (text: string): string =>
    createHash(algorithm)
      .update(salt)
      .update(v2 ? text : javaSerialized(text))
      .digest('hex')
  return ({ type }, length) =>
    type === 'STRING'
      ? { parameters: MASKED, apply: (value) => (value === null ? null : digest(String(value)).slice(0, length)) }
      : NULL_MASK
}

/** Version 1 of the hash encodes a string as Java's ObjectOutputStream does, with each surrogate encoded separately. */
function javaSerialized(text: string): Buffer {
  const bytes = text.split('').flatMap((letter) => {
    const code = letter.charCodeAt(0)
    if (code < 0x80) return [code]
    const last = 0x80 | (code & 0x3f)
    return code < 0x800 ? [0xc0 | (code >> 6), last] : [0xe0 | (code >> 12), 0x80 | ((code >> 6) & 0x3f), last]
  })
  const [tag, digits] = bytes.length > 0xffff ? ['7c', 16] : ['74', 4]
  const head = `aced0005${tag}${bytes.length.toString(16).padStart(digits, '0')}`
  return Buffer.concat([Buffer.from(head, 'hex'), Buffer.from(bytes)])
}
