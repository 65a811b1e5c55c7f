// Confluent's readers accept any string as a field name or enum symbol, but avsc accepts only identifiers because it
// generates code from them. Other names are escaped in the schema, and values are translated between the two forms.
import type { Type, types } from 'avsc'
import { isFields } from '../fields.ts'

const PREFIX = '_0x'

/** Java's Avro accepts the letters and digits of every script. It tests UTF-16 units, which excludes surrogate pairs. */
export function isAvroName(name: unknown): boolean {
  return typeof name === 'string' && /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name) && !/[\ud800-\udfff]/.test(name)
}

export function escapeName<T>(name: T): T | string {
  if (typeof name !== 'string' || (/^[A-Za-z_]\w*$/.test(name) && !name.startsWith(PREFIX))) return name
  return PREFIX + Buffer.from(name, 'utf16le').toString('hex')
}

export function restoreName(name: string): string {
  return name.startsWith(PREFIX) ? Buffer.from(name.slice(PREFIX.length), 'hex').toString('utf16le') : name
}

export function restoreFullName(fullName: string): string {
  return fullName.split('.').map(restoreName).join('.')
}

/** `type` has escaped names. A value that does not match is left unchanged, so that avsc rejects it. */
export function translateNames(type: Type, value: unknown, to: 'escaped' | 'original'): unknown {
  const { typeName, fields, types: branches, itemsType, valuesType } = type as Composite
  const translate = (inner: unknown, innerValue: unknown) => translateNames(inner as Type, innerValue, to)
  if (typeName === 'enum' && typeof value === 'string') return to === 'escaped' ? escapeName(value) : restoreName(value)
  if (typeName === 'union:unwrapped') {
    const kinds = Array.isArray(value) ? ['array'] : isFields(value) ? ['record', 'error', 'map'] : ['enum']
    const branch = branches.find((each) => kinds.includes(each.typeName))
    return branch === undefined ? value : translate(branch, value)
  }
  if (typeName === 'array' && Array.isArray(value)) return value.map((item) => translate(itemsType, item))
  if (!isFields(value)) return value
  if (typeName === 'record' || typeName === 'error') {
    const entries = fields.map(({ name, type: inner }) => {
      const [from, into] = to === 'escaped' ? [restoreName(name), name] : [name, restoreName(name)]
      return [into, translate(inner, value[from])]
    })
    // Unknown fields are passed on, so that the writer rejects them.
    const given = to === 'escaped' ? Object.entries(value).map(([name, field]) => [escapeName(name), field]) : []
    return Object.fromEntries([...given, ...entries])
  }
  if (typeName === 'map')
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, translate(valuesType, inner)]))
  return typeName === 'union:wrapped' ? translateBranch(branches, value, to) : value
}

function translateBranch(branches: readonly Type[], value: object, to: 'escaped' | 'original'): unknown {
  const entries = Object.entries(value)
  if (entries.length !== 1) return value
  const [[key, inner]] = entries
  const branch = branches.find(({ branchName = '' }) => branchName === key || restoreFullName(branchName) === key)
  if (branch?.branchName === undefined) return value

  const name = to === 'escaped' ? branch.branchName : restoreFullName(branch.branchName)
  return { [name]: translateNames(branch, inner, to) }
}

type Composite = types.RecordType & types.WrappedUnionType & types.ArrayType & types.MapType
