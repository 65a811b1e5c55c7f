// Prints rows in human-readable (table, wide) and machine-readable (json, yaml) formats.

import { createRequire } from 'node:module'
import { setTimeout } from 'node:timers/promises'
import { styleText } from 'node:util'
import { escapeControls } from '@odradek/cli/tool'
import type { Arguments } from './arguments.ts'
import type { CommandIo } from './io.ts'

export type Form = 'table' | 'wide' | 'json' | 'yaml'
type Row = Readonly<Record<string, unknown>>

const WATCH_MS = 2000

export function outputForm(args: Arguments, io: CommandIo): Form {
  return args.choice('output', ['table', 'wide', 'json', 'yaml']) ?? (io.isOutputTerminal ? 'table' : 'json')
}

export interface Listing {
  readonly rows: readonly Row[]
  /** The columns of the table; `wide` shows all. */
  readonly columns: readonly string[]
  /** A line above the table. */
  readonly title?: string
}

export function print(listing: Listing, form: Form, io: CommandIo): void {
  const { rows, columns } = listing
  if (form === 'json') {
    for (const row of rows) io.out(`${JSON.stringify(row)}\n`)
  } else if (form === 'yaml') {
    io.out(toYaml(rows))
  } else {
    if (listing.title !== undefined) io.out(`${listing.title}\n`)
    const shown = form === 'wide' ? [...new Set(rows.flatMap((row) => Object.keys(row)))] : columns
    io.out(table(rows, shown, io), { isStyled: true })
  }
}

/** Prints the result of `load` once, or with --watch every two seconds until the user interrupts it. */
export async function show(args: Arguments, io: CommandIo, load: () => Promise<Listing>): Promise<number> {
  const form = outputForm(args, io)
  for (;;) {
    const listing = await load()
    if (args.has('watch') && io.isOutputTerminal) io.out('\u001b[2J\u001b[H', { isStyled: true })
    print(listing, form, io)
    if (!args.has('watch')) return 0
    // The timer rejects when the user interrupts the command.
    await setTimeout(WATCH_MS, undefined, { signal: io.signal }).catch(() => {})
    if (io.signal.aborted || !(await io.drained())) return 0
  }
}

function table(rows: readonly Row[], columns: readonly string[], io: CommandIo): string {
  const shown = (text: string): string => (io.isOutputTerminal ? escapeControls(text) : text)
  const cells = rows.map((row) => columns.map((column) => shown(cell(row[column]))))
  const titles = columns.map((column) => shown(column.replace(/(?<=[a-z])(?=[A-Z])/g, '-').toUpperCase()))
  const widths = titles.map((title, index) =>
    cells.reduce((most, row) => Math.max(most, row[index].length), title.length)
  )
  const line = (texts: readonly string[]): string =>
    texts
      .map((text, index) => text.padEnd(widths[index]))
      .join('  ')
      .trimEnd()
  const isColoured = io.isOutputTerminal && io.env.NO_COLOR === undefined
  return [isColoured ? styleText('bold', line(titles), { validateStream: false }) : line(titles), ...cells.map(line)]
    .map((text) => `${text}\n`)
    .join('')
}

function cell(value: unknown): string {
  if (value === undefined || value === null) return '-'
  if (Array.isArray(value)) return value.map(cell).join(',')
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

/** The library is loaded on first use, because it would slow down the startup of every command. */
function toYaml(rows: readonly Row[]): string {
  const { Document, visit } = createRequire(import.meta.url)('yaml') as typeof import('yaml')
  // Many programs read YAML 1.1, in which `no` needs quotes. Some also reject an unquoted `=` or tab.
  const document = new Document(rows, { compat: 'yaml-1.1', aliasDuplicateObjects: false })
  visit(document, {
    Scalar(_, scalar) {
      if (typeof scalar.value === 'string' && !/^[a-z_][\w./-]*$/i.test(scalar.value)) scalar.type = 'QUOTE_DOUBLE'
    }
  })
  return document.toString({ doubleQuotedAsJSON: true, lineWidth: 0 })
}
