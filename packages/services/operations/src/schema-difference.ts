// Computes a line diff between two versions of a schema.
import { parseExactJson } from '@odradek/base'
export interface ShownSchema {
  readonly schemaType: string
  readonly schema: string
  readonly references: readonly { readonly name: string; readonly subject: string; readonly version: number }[]
}

export interface DifferenceLine {
  readonly mark: ' ' | '-' | '+'
  readonly text: string
}

/** Larger differences are shown as one removal and one addition. */
const CELLS_MAX = 4_000_000
const INLINE_LENGTH_MAX = 100

/** A registry stores JSON on one line. This puts each field on a separate line. */
export function schemaLines({ schemaType, schema, references }: ShownSchema): string[] {
  let text = schema.trimEnd()
  try {
    if (schemaType !== 'PROTOBUF') text = layOut(parseExactJson(schema), '')
  } catch {
    // Another registry may have stored any text.
  }
  const imports = references.map(({ name, subject, version }) => `// ${name} is version ${version} of ${subject}`)
  return [...imports, ...text.split('\n')]
}

function layOut(value: unknown, indent: string): string {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) === null) return JSON.stringify(value)
  const isList = Array.isArray(value)
  const parts = Object.entries(value).map(
    ([name, each]) => (isList ? '' : `${JSON.stringify(name)}: `) + layOut(each, `${indent}  `)
  )
  const [open, close] = isList ? '[]' : '{}'
  const inline = parts.join(', ')
  const hasObjects = Object.values(value).some((each) => each instanceof Object && !Array.isArray(each))
  if (indent !== '' && !hasObjects && !inline.includes('\n') && inline.length <= INLINE_LENGTH_MAX)
    return open + inline + close
  return `${open}\n${parts.map((part) => `${indent}  ${part}`).join(',\n')}\n${indent}${close}`
}

/** Trailing commas are ignored in the comparison. */
export function differenceLines(old: readonly string[], next: readonly string[]): DifferenceLine[] {
  const [a, b] = [old, next].map((lines) => lines.map((line) => line.replace(/,$/, '')))
  let start = 0
  while (start < Math.min(a.length, b.length) && a[start] === b[start]) start++
  let end = 0
  while (end < Math.min(a.length, b.length) - start && a.at(-1 - end) === b.at(-1 - end)) end++
  const [rows, columns] = [a.length - start - end, b.length - start - end]
  const isSmall = rows * columns <= CELLS_MAX
  // The length of the longest common subsequence for each pair of suffixes.
  const lengths = new Uint16Array(isSmall ? (rows + 1) * (columns + 1) : 0)
  const cell = (row: number, column: number): number => row * (columns + 1) + column
  for (let row = rows - 1; isSmall && row >= 0; row--) {
    for (let column = columns - 1; column >= 0; column--) {
      lengths[cell(row, column)] =
        a[start + row] === b[start + column]
          ? lengths[cell(row + 1, column + 1)] + 1
          : Math.max(lengths[cell(row + 1, column)], lengths[cell(row, column + 1)])
    }
  }
  const lines: DifferenceLine[] = next.slice(0, start).map((text) => ({ mark: ' ', text }))
  for (let [row, column] = [0, 0]; row < rows || column < columns;) {
    const hasBoth = row < rows && column < columns
    if (hasBoth && a[start + row] === b[start + column]) {
      lines.push({ mark: ' ', text: next[start + column++] })
      row++
    } else if (row < rows && (!hasBoth || !isSmall || lengths[cell(row + 1, column)] >= lengths[cell(row, column + 1)]))
      lines.push({ mark: '-', text: old[start + row++] })
    else lines.push({ mark: '+', text: next[start + column++] })
  }
  return lines.concat(next.slice(next.length - end).map((text) => ({ mark: ' ', text })))
}

/** What each compatibility level requires of a new version. */
export const COMPATIBILITY_LEVELS: Readonly<Record<string, string>> = {
  BACKWARD: 'it reads the records of the latest version',
  BACKWARD_TRANSITIVE: 'it reads the records of all versions',
  FORWARD: 'the latest version reads its records',
  FORWARD_TRANSITIVE: 'all versions read its records',
  FULL: 'both, with the latest version',
  FULL_TRANSITIVE: 'both, with all versions',
  NONE: 'nothing is checked'
}

/** Why a schema is refused for the results of `listChangedMeanings`, and what to do. */
export const explainChangedMeanings = (changes: readonly string[]): string =>
  `${changes.join('; ')} by clients that do not convert Avro's logical types. Add a new field instead, or set the subject's compatibility level to NONE`
