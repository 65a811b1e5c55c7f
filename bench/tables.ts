// The tables of the benchmark page, and how a measured line is compared with its peers, its limit and an older build.
import { median } from './support.ts'

interface Table {
  readonly unit: string
  readonly isRate?: boolean
  readonly limit?: number
}

export const TABLES = {
  'synced-writes': { unit: 'writes per second', isRate: true },
  'synced-jobs': { unit: 'jobs per second', isRate: true },
  'request-rate': { unit: 'requests per second', isRate: true },
  'request-cpu': { unit: 'CPU µs per request' },
  'bytes-cpu': { unit: 'CPU seconds per GB' },
  'bytes-rate': { unit: 'MB per second', isRate: true },
  latency: { unit: 'p99 of a small write, ms' },
  idle: { unit: 'one broker' },
  client: { unit: 'CPU µs per record' },
  'client-memory': { unit: 'peak resident MB' },
  serdes: { unit: 'CPU µs per value' },
  commands: { unit: 'CPU µs per record' },
  http: { unit: 'CPU µs per request' },
  jobs: { unit: 'CPU µs per job, in the client' },
  'jobs-total': { unit: 'CPU µs per job, with the server' },
  streams: { unit: 'CPU µs per record' },
  connect: { unit: 'CPU µs per event' },
  'consumer-stalls': { unit: 'longest turn of a consumer, ms', limit: 25 },
  'streams-stalls': { unit: 'longest turn of Streams, ms', limit: 60 }
} as const satisfies Record<string, Table>

export type TableId = keyof typeof TABLES

/** The names of the builds. A party such as "Odradek, `--cores 2`" is a variant, which gets a line of its own. */
export const [OWN, OLD] = ['Odradek', 'old']

export interface Line {
  readonly table: TableId
  readonly label: string
  /** The value of each party in each round. */
  readonly values: Record<string, number[]>
  /** A reservation about the line, which is printed below its table. */
  readonly note?: string
}

export interface Comparison {
  readonly label: string
  readonly own: number
  readonly peers: ReadonlyMap<string, number>
  readonly bestPeer?: string
  /** Odradek's value divided by the best peer's, in each round. */
  readonly ratios?: readonly number[]
  /** Odradek's cost divided by the older build's, in each round. */
  readonly slowdowns?: readonly number[]
  readonly isOverLimit: boolean
}

export const formatFigure = (value: number): string => Number(value.toPrecision(3)).toLocaleString('en')

export function compareLine({ table, label, values, note }: Line): Comparison[] {
  const { isRate, limit = Number.POSITIVE_INFINITY }: Table = TABLES[table]
  const names = Object.keys(values)
  const peerNames = names.filter((name) => !name.startsWith(OWN) && !name.startsWith(OLD))
  const peers = new Map(peerNames.map((name) => [name, median(values[name])]))
  const bestPeer = peerNames.toSorted((a, b) => median(values[a]) - median(values[b])).at(isRate ? -1 : 0)

  return names
    .filter((name) => name.startsWith(OWN))
    .map((name) => {
      const variant = name.slice(OWN.length)
      const divideBy = (other: string) => values[other]?.map((value, round) => values[name][round] / value)
      const own = median(values[name])
      const ratios = bestPeer === undefined ? undefined : divideBy(bestPeer)
      const slowdowns = divideBy(OLD + variant)?.map((ratio) => (isRate ? 1 / ratio : ratio))
      return {
        label: `${label}${variant}${note ? ' †' : ''}`,
        own,
        peers,
        bestPeer,
        ratios,
        slowdowns,
        isOverLimit: own > limit
      }
    })
}

export function formatRatios(ratios: readonly number[] | undefined): string {
  if (ratios === undefined) return ''
  const [middle, low, high] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((each) => each.toFixed(2))
  return ratios.length === 1 ? `${middle}×` : `${middle}× (${low}–${high})`
}

export function formatMarkdown(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  return [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

/** All lines belong to the table. Columns that no line has are left out. */
export function formatTable(id: TableId, lines: readonly Line[]): string {
  const { unit, limit }: Table = TABLES[id]
  const compared = lines.flatMap(compareLine)
  const peers = [...new Set(compared.flatMap((each) => [...each.peers.keys()]))]
  const columns = new Map<string, (line: Comparison) => string>([
    [unit, ({ label }) => label],
    [OWN, ({ own }) => formatFigure(own)]
  ])
  for (const peer of peers)
    columns.set(peer, (line) => (line.peers.has(peer) ? formatFigure(Number(line.peers.get(peer))) : ''))
  if (peers.length > 0) columns.set('ratio', ({ ratios }) => formatRatios(ratios))
  if (limit !== undefined) columns.set('limit', ({ isOverLimit }) => `${limit}, ${isOverLimit ? '**missed**' : 'met'}`)
  if (compared.some(({ slowdowns }) => slowdowns)) columns.set('cost / old', ({ slowdowns }) => formatRatios(slowdowns))

  const rows = compared.map((line) => [...columns.values()].map((format) => format(line)))
  const notes = new Set(lines.flatMap(({ note }) => (note ? `† ${note}` : [])))
  return [formatMarkdown([...columns.keys()], rows), ...notes].join('\n\n')
}
