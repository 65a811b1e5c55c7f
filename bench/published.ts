// published.json has the last result of each row. The benchmark page and the README's figures are generated from it.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  compareLine,
  formatFigure,
  formatMarkdown,
  formatTable,
  type Line,
  OLD,
  OWN,
  TABLES,
  type TableId
} from './tables.ts'

export interface Result {
  readonly date: string
  readonly machine: string
  readonly versions: readonly string[]
  /** The load was reduced, or the machine was not idle. */
  readonly isTrial: boolean
  readonly lines: readonly Line[]
}

export type Results = Record<string, Result>

const FILE = join(import.meta.dirname, 'published.json')

export const README_FIGURES: readonly (readonly [text: string, table: TableId, label: string])[] = [
  ['`npm start`, waiting for the disk: writes per second of one sender', 'synced-writes', '1 sender, 1 partition'],
  ['the same with 64 senders', 'synced-writes', '64 senders, 64 partitions'],
  ['without waiting for the disk: requests of one record per second', 'request-rate', 'one record'],
  ['CPU seconds to store 1 GB over TLS, without waiting (less is better)', 'bytes-cpu', 'produce, librdkafka, TLS']
]

export const readResults = (): Results => JSON.parse(readFileSync(FILE, 'utf8'))

/** A trial never replaces a full measurement. Only the rows in `order` are kept, and no older build's values. */
export function addResult(results: Results, id: string, result: Result, order: readonly string[]): Results {
  if (result.isTrial && results[id]?.isTrial === false) return results

  const lines = result.lines.map((line) => {
    const parties = Object.entries(line.values).filter(([name]) => !name.startsWith(OLD))
    const rounded = parties.map(([name, values]) => [name, values.map((value) => Number(value.toPrecision(3)))])
    return { ...line, values: Object.fromEntries(rounded) }
  })
  const all: Results = { ...results, [id]: { ...result, lines } }
  return Object.fromEntries(order.filter((each) => each in all).map((each) => [each, all[each]]))
}

export function writeResults(results: Results): void {
  const rows = Object.entries(results).map(([id, result]) => `"${id}": ${JSON.stringify(result)}`)
  writeFileSync(FILE, `{\n${rows.join(',\n').replaceAll('{"table"', '\n  {"table"')}\n}\n`)
}

const listRows = (rows: readonly (readonly [string, Result])[]) => rows.map(([id]) => `\`${id}\``).join(', ')

function describeSetup(results: Results): string {
  const rows = Object.entries(results)
  const byMachine = Map.groupBy(rows, ([, { machine }]) => machine)
  const machines = [...byMachine].map(([name, its]) => (byMachine.size === 1 ? name : `${name}, for ${listRows(its)}`))
  const dates = new Set(rows.map(([, { date }]) => date).sort())
  const versions = new Set(rows.flatMap(([, result]) => result.versions))
  const trials = rows.filter(([, { isTrial }]) => isTrial)
  return [
    `- **Machine:** ${machines.join('; ')}.`,
    `- **Date:** ${[...dates].join(', ')}.`,
    `- **Versions:** ${[...versions].join(', ')}.`,
    ...(trials.length > 0
      ? [`- **Do not rely on these rows,** which had a reduced load or a busy machine: ${listRows(trials)}.`]
      : [])
  ].join('\n')
}

function describeHeadlines(results: Results): string {
  const used = new Set<Result>()
  const rows = README_FIGURES.flatMap(([text, table, label]) => {
    const isWanted = (line: Line) => line.table === table && line.label === label
    const result = Object.values(results).find(({ lines }) => lines.some(isWanted))
    if (result === undefined) return []
    used.add(result)
    const [{ own, peers, bestPeer = '' }] = result.lines.filter(isWanted).flatMap(compareLine)
    return [[text, formatFigure(own), `${formatFigure(Number(peers.get(bestPeer)))} (${bestPeer})`]]
  })
  const warning = [...used].some(({ isTrial }) => isTrial)
    ? '\n\n**These figures are from a trial run: do not rely on them.**'
    : ''
  return formatMarkdown(['figure', OWN, 'the best peer'], rows) + warning
}

function formatBlock(name: string, results: Results): string {
  if (Object.keys(results).length === 0) return 'Not measured.'
  if (name === 'setup') return describeSetup(results)
  if (name === 'headlines') return describeHeadlines(results)
  if (!Object.hasOwn(TABLES, name)) throw new Error(`${name} is not a table of the benchmarks`)
  const lines = Object.values(results).flatMap((result) => result.lines.filter(({ table }) => table === name))
  return lines.length === 0 ? 'Not measured.' : formatTable(name as TableId, lines)
}

/** Replaces what stands between `<!-- npm run bench: NAME -->` and `<!-- end -->`. */
export function fillPage(page: string, results: Results): string {
  return page.replace(
    /(<!-- npm run bench: (\S+) -->)[\s\S]*?(<!-- end -->)/g,
    (_, start, name, end) => `${start}\n\n${formatBlock(name, results)}\n\n${end}`
  )
}
