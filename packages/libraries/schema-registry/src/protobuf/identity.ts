// Computes a canonical string that equivalent .proto files share. Literals are normalized, because a compiler keeps
// their values but not their formatting, so a descriptor may format them differently than its source.
import { canonicalNumber } from '../schema-json.ts'
import { type Declarations, optionsMessage, parseLiteral } from './descriptor.ts'
import {
  type Field,
  type File,
  forEachOwner,
  isMessage,
  listSymbols,
  mergeOptions,
  type Option,
  parseInteger,
  quote,
  type Range,
  typeText
} from './file.ts'
import { printFile } from './printer.ts'

export function protobufIdentity(file: File, declarations: Declarations, { isSorted }: { isSorted: boolean }): string {
  const copy = { ...structuredClone(file), syntax: file.syntax || 'proto2' }
  const respell = (options: readonly Option[], findField: (name: string) => Field | undefined): Option[] =>
    options.map(({ name, value }) => {
      const field = findField(name)
      if (typeof value === 'string') return { name, value: canonicalLiteral(value, field, declarations) }
      return { name, value: respell(value, (inner) => field && declarations.findField(typeText(field), inner)) }
    })
  forEachOwner(copy, (owner, kind) => {
    owner.options = respell(mergeOptions(owner.options), (name) =>
      kind === 'Field' && name === 'default' ? (owner as Field) : declarations.findField(optionsMessage(kind), name)
    )
  })

  for (const [, declaration] of isSorted ? listSymbols(copy) : []) {
    declaration.reservedName.sort()
    declaration.reservedRange = joinRanges(declaration.reservedRange, isMessage(declaration) ? 0 : 1)
    if (isMessage(declaration)) declaration.extensionRange.sort((a, b) => a.start - b.start)
  }
  return printFile(copy, { isSorted })
}

/** An undeclared option has no type, so only the syntax of its literal shows whether it is a number. */
function canonicalLiteral(literal: string, field: Field | undefined, declarations: Declarations): string {
  const value = field && parseLiteral(literal, field, declarations)
  if (value === undefined) return canonicalNumber(String(parseInteger(literal) ?? literal)) ?? literal
  if (value instanceof Uint8Array) return quote(value)
  if (Object.is(value, -0)) return '-0'
  return String(field?.type === 'TYPE_FLOAT' ? Math.fround(Number(value)) : value)
}

/** `step` leads from the end of a range to the start of an adjacent one. */
function joinRanges(ranges: readonly Range[], step: number): Range[] {
  const joined: Range[] = []
  for (const { start, end } of ranges.toSorted((a, b) => a.start - b.start)) {
    const last = joined.at(-1)
    if (last !== undefined && start <= last.end + step) last.end = Math.max(last.end, end)
    else joined.push({ start, end })
  }
  return joined
}
