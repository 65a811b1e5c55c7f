// A .proto file in the shape of its descriptor. Options are as in its text, `default` and `json_name` among them.
import { isUtf8 } from 'node:buffer'

export interface Option {
  /** Such as `deprecated` or `(confluent.field_meta).tags`. */
  name: string
  /** A literal as it is written, or the fields of a message. */
  value: string | Option[]
  /** The value is one of a list. */
  isItem?: boolean
}

export interface Named {
  name: string
  options: Option[]
}

export interface Field extends Named {
  number: number
  label: string
  type?: string
  typeName?: string
  extendee?: string
  oneofIndex?: number
  proto3Optional?: boolean
  /** The source declares it as `map<…>`. */
  isMap?: boolean
  /** The source declares this extension in the same block as the previous one. */
  sharesStatement?: boolean
}

/** The end is exclusive in a message, and inclusive in an enum. */
export interface Range {
  start: number
  end: number
}

export interface Declaration extends Named {
  visibility?: string
  reservedRange: Range[]
  reservedName: string[]
  /** The list of each `reserved` statement in the source. */
  reservedLists?: string[]
}

export interface Enum extends Declaration {
  value: (Named & { number: number })[]
}

export interface Message extends Declaration {
  field: Field[]
  /** A record identifies its message by its index here. In source files, generated map and group types come last. */
  nestedType: Message[]
  enumType: Enum[]
  oneofDecl: Named[]
  extension: Field[]
  extensionRange: (Range & { options: Option[]; sharesStatement?: boolean })[]
}

export interface Method extends Named {
  inputType: string
  outputType: string
  clientStreaming?: boolean
  serverStreaming?: boolean
}

export interface File {
  /** True if the source has misplaced elements, which do not affect records and are omitted. */
  isPartial?: boolean
  syntax?: string
  edition?: string
  package?: string
  dependency: string[]
  publicDependency: number[]
  weakDependency: number[]
  optionDependency: string[]
  messageType: Message[]
  enumType: Enum[]
  extension: Field[]
  service: (Named & { method: Method[] })[]
  options: Option[]
}

export const FIELD_NUMBER_MAX = 2 ** 29 - 1
export const DEPTH_MAX = 64
const ESCAPES: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

export const jsonName = (name: string): string => name.replace(/_+(.?)/g, (_, letter) => letter.toUpperCase())
export const entryName = (field: string): string => `${jsonName(`_${field}`)}Entry`
export const packagePrefix = (file: File): string => (file.package ? `.${file.package}` : '')
export const typeText = ({ type = '', typeName }: Field): string => typeName || type.slice(5).toLowerCase()
export const isMessage = (declaration: Message | Enum | undefined): declaration is Message =>
  'field' in (declaration ?? {})
export const hasFlag = (owner: Named | undefined, flag: string): boolean =>
  owner?.options.some(({ name, value }) => name === flag && value === 'true') === true

/** The messages and enums of a file with their full names, which start with a dot. */
export function listSymbols(file: File): [string, Message | Enum][] {
  const list = (prefix: string, declarations: (Message | Enum)[]): [string, Message | Enum][] =>
    declarations.flatMap((each) => {
      const name = `${prefix}.${each.name}`
      return [[name, each], ...(isMessage(each) ? list(name, [...each.nestedType, ...each.enumType]) : [])]
    })
  return list(packagePrefix(file), [...file.messageType, ...file.enumType])
}

/**
 * Visits every element that has options. `kind` is the prefix of its options message, such as Field for FieldOptions.
 */
export function forEachOwner(
  file: File,
  visit: (owner: { options: Option[] }, kind: string, scope: string) => void
): void {
  const visitAll = (scope: string, owners: Record<string, { options: Option[] }[]>) => {
    for (const [kind, list] of Object.entries(owners)) {
      for (const owner of list) visit(owner, kind, scope)
    }
  }
  const methods = file.service.flatMap(({ method }) => method)
  visitAll(packagePrefix(file), { File: [file], Field: file.extension, Service: file.service, Method: methods })
  for (const [scope, each] of listSymbols(file))
    visitAll(
      scope,
      isMessage(each)
        ? {
            Message: [each],
            Field: [...each.field, ...each.extension],
            Oneof: each.oneofDecl,
            ExtensionRange: each.extensionRange
          }
        : { Enum: [each], EnumValue: each.value }
    )
}

/** Normalizes options: `(a).b = 1, (a).c = 2` becomes `(a) = { b: 1, c: 2 }`. */
export function mergeOptions(options: readonly Option[]): Option[] {
  const merged: Option[] = []
  const messages = new Map<string, Option[]>()
  for (const { name: path, value } of options) {
    const [, name = path, rest] = /^(\([^)]*\)|\w+)\.(.+)$/.exec(path) ?? []
    const own = rest === undefined ? value : [{ name: rest, value }]
    const earlier = rest === undefined ? undefined : messages.get(name)
    if (earlier !== undefined) earlier.push({ name: rest, value })
    else if (typeof own === 'string')
      merged.push({ name, value: own.startsWith('"') ? quote(unquote(own)) : own.replace(/(?<=\d)\.0+$/, '') })
    else {
      const fields = [...own]
      messages.set(name, fields)
      merged.push({ name, value: fields })
    }
  }
  return merged.map(({ name, value }) => ({
    name,
    value: typeof value === 'string' ? value : sortByName(mergeOptions(value))
  }))
}

export const sortByName = (options: readonly Option[]): Option[] =>
  options.toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)))

/** The bytes of a string literal. Another literal stands for itself. */
export function unquote(literal: string): Buffer {
  if (!/^["']/.test(literal)) return Buffer.from(literal)
  const parts = literal
    .slice(1, -1)
    .matchAll(/\\(?:([0-7]{1,3})|[xX](\p{AHex}{1,2})|(u\p{AHex}{4}|U\p{AHex}{8})|(.))|[^\\]+/gu)
  return Buffer.concat(
    Array.from(parts, ([text, octal, hex, point, letter]) => {
      if (octal ?? hex) return Buffer.of(Number(octal ? `0o${octal}` : `0x${hex}`))
      return Buffer.from(
        point ? String.fromCodePoint(Number(`0x${point.slice(1)}`)) : (ESCAPES[letter] ?? letter ?? text)
      )
    })
  )
}

export function quote(given: Uint8Array | string): string {
  const bytes = Buffer.from(given)
  const escaped = (letter: string) =>
    /["\\\n\r\t]/.test(letter)
      ? JSON.stringify(letter).slice(1, -1)
      : `\\${letter.charCodeAt(0).toString(8).padStart(3, '0')}`
  return isUtf8(bytes)
    ? `"${bytes.toString().replace(/["\\]|[^ -\uffff]/g, escaped)}"`
    : `"${bytes.toString('latin1').replace(/["\\]|[^ -~]/g, escaped)}"`
}

/** Decimal, octal or hexadecimal. */
export function parseInteger(literal: string): bigint | undefined {
  const [, sign, digits] = /^([+-]?)(0x[\da-f]{1,16}|0[0-7]{0,22}|[1-9]\d{0,19})$/i.exec(literal) ?? []
  return digits === undefined ? undefined : BigInt(digits.replace(/^0(?=\d)/, '0o')) * (sign === '-' ? -1n : 1n)
}
