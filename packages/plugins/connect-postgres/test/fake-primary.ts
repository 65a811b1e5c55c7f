// The tables, log, slot and publication of a PostgreSQL server. Each table has the key `id` and the text `note`.
import assert from 'node:assert/strict'
import type { ConnectObject, Settings, SourceRecord } from '@odradek/connect'
import type { Text } from '../src/database.ts'
import { formatLsn, parseLsn } from '../src/position.ts'
import { postgresSource } from '../src/source.ts'
import { type FakeClient, FakeServer, NO_RESPONSE, type Response, refusal, runSource } from './fake-driver.ts'

export const SETTINGS = {
  'topic.prefix': 'db',
  'database.hostname': '127.0.0.1',
  'database.port': '1',
  'database.dbname': 'd',
  'database.user': 'u',
  'database.sslmode': 'disable',
  'slot.name': 's',
  'publication.name': 'p',
  'max.batch.size': '2',
  'table.poll.interval.ms': '1000',
  'tombstones.on.delete': 'false'
}
/** A large value that the log omits. */
export const UNCHANGED = 'unchanged'
export const TYPES = ['int4', 'text'].map((name, id) => ({ id, name, isBuiltIn: true, kind: 'b', labels: null }))

function createTable(id: number, name: string, names: string[]) {
  const columns = names.map((name, at) => ({
    name,
    typeId: Math.min(at, 1),
    modifier: -1,
    isGenerated: false,
    number: at + 1
  }))
  const keys = { key: ['id'], uniqueKey: ['id'], hasIdentity: true, code: 'd' }
  const publication = { mark: String(id), isPublished: false, isViaRoot: true, columnNames: null, rowFilter: null }
  return { id, schema: 'public', name, columns, rows: new Map<number, Text[]>(), ...keys, ...publication }
}

type Table = ReturnType<typeof createTable>
/** Without values the row is deleted. */
type Write = readonly [table: string, id: number, ...values: string[]]

const int = (bytes: number, value: number | bigint) => Buffer.from(value.toString(16).padStart(2 * bytes, '0'), 'hex')
const frame = (lsn: bigint, ...parts: (string | Buffer)[]) =>
  Buffer.concat(['w', int(8, lsn), int(16, 0), ...parts].map((part) => Buffer.from(part)))
const tuple = (row: Text[]) => [
  int(2, row.length),
  ...row.flatMap((value) => (value === null ? ['n'] : value === UNCHANGED ? ['u'] : ['t', int(4, value.length), value]))
]

function toFacts(table: Table) {
  const columns = table.columns.map((column) => ({
    ...column,
    isLogged: !column.isGenerated,
    labels: [],
    alteredBy: '1'
  }))
  return { ...table, columns, file: 1, lastColumn: columns.at(-1)?.number, droppedBy: {}, partitions: [] }
}

function relationFrame({ id, name, columns }: Table): Buffer {
  const parts = columns.flatMap(({ name, typeId }) => [
    int(1, 1 - typeId),
    `${name}\0`,
    int(4, typeId),
    int(4, -1 >>> 0)
  ])
  return frame(0n, 'R', int(4, id), `public\0${name}\0d`, int(2, columns.length), ...parts)
}

export class FakePrimary extends FakeServer {
  readonly tables: Record<string, Table> = {}
  readonly offsets = new Map<string, ConnectObject>()
  lsn = 1000n
  system = '1'
  timeline = '1'
  history = ''
  version = '160000'
  slot: { lsn: bigint; isLost?: boolean; isFailover?: boolean; process?: number } | undefined
  publication: 'some' | 'all' | undefined
  readonly #log: { commitLsn: bigint; frames: Buffer[] }[] = []
  #lastTableId = 0
  #stream: FakeClient | undefined
  #exported: Record<string, Table> = {}
  /** The client with an open transaction, which sees the exported tables. */
  #reader: FakeClient | undefined
  #cursor: Text[][] | undefined

  get isInTransaction(): boolean {
    return this.#reader !== undefined && this.open.has(this.#reader)
  }

  create(name: string, ids: number[] = [], columns = ['id', 'note']): this {
    this.tables[name] = createTable(++this.#lastTableId, name, columns)
    this.commit(...ids.map((id): Write => [name, id, 'old']))
    return this
  }

  commit(...writes: Write[]): undefined {
    const commitLsn = this.lsn + 5n
    const changes = writes.flatMap(([name, id, ...values]) => {
      const table = this.tables[name]
      const [kind, part] = values.length === 0 ? 'DK' : table.rows.has(id) ? 'UN' : 'IN'
      const row = [String(id), ...(kind === 'D' ? [null] : values)]
      if (kind === 'D') table.rows.delete(id)
      else table.rows.set(id, row)
      if (!this.#isPublished(table)) return []
      return [relationFrame(table), frame(this.lsn, kind, int(4, table.id), part, ...tuple(row))]
    })
    const begin = frame(this.lsn, 'B', int(8, commitLsn), int(8, 0), int(4, this.#log.length))
    this.lsn += 10n
    const frames = [begin, ...changes, frame(this.lsn, 'C\0', int(8, commitLsn), int(8, this.lsn), int(8, 0))]
    this.#log.push({ commitLsn, frames })
    this.#send(frames)
  }

  /** Returns when the source waits for changes. */
  async start(settings: Settings = {}, { isExactlyOnce = true } = {}) {
    const options = { settings: { ...SETTINGS, ...settings }, offsets: this.offsets, isExactlyOnce }
    const task = runSource(this, postgresSource(this.world, ''), options)
    await task.pass()
    return { ...task, events: () => task.records().map(describe) }
  }

  /** A task that stores its last offset. Returns its events. */
  async run(settings: Settings = {}): Promise<string[]> {
    const task = await this.start(settings)
    await task.stop()
    task.store()
    return task.events()
  }

  override respond(text: string, values: readonly Text[], client: FakeClient): Response {
    return (
      this.#replicate(text, client) ??
      this.#copy(text, values, client) ??
      this.#readCatalog(text, values, Object.values(client === this.#reader ? this.#exported : this.tables))
    )
  }

  #isPublished({ isPublished }: Table): boolean {
    return isPublished || this.publication === 'all'
  }

  #send(frames: Buffer[]): void {
    const keepalive = Buffer.concat([Buffer.from('k'), int(8, this.lsn), int(9, 0)])
    for (const chunk of [...frames, keepalive]) this.#stream?.connection.emit('copyData', { chunk })
  }

  #replicate(text: string, client: FakeClient): Response {
    if (text.includes('AS watermark')) return [[formatLsn(this.lsn)]]
    if (text.includes('pg_snapshot_xmin')) return [['0']]
    if (text.includes('pg_current_snapshot')) return [[`0:${this.#log.length}:`]]
    if (text.includes('pg_backend_pid')) return [['9']]
    if (client.options.replication === undefined) return undefined
    if (text === 'IDENTIFY_SYSTEM') return [[this.system, this.timeline, formatLsn(this.lsn)]]
    if (text.startsWith('TIMELINE_HISTORY')) return this.timeline === '1' ? refusal('58P01') : [['', this.history]]
    if (text.startsWith('CREATE_REPLICATION_SLOT')) {
      if (text.includes('TEMPORARY')) this.#exported = structuredClone(this.tables)
      else if (this.slot !== undefined) return refusal('42710')
      else this.slot = { lsn: this.lsn }
      return [['', formatLsn(this.lsn), 'exported']]
    }
    const [, start] = /^START_REPLICATION SLOT "s" LOGICAL (\S+)/.exec(text) ?? []
    if (start === undefined) return undefined
    const slot = this.slot ?? assert.fail('there is no slot')
    this.#stream = client
    slot.process = 9
    client.once('closed', () => {
      this.#stream = undefined
      slot.process = undefined
    })
    client.on('status', (status: Buffer) => {
      if (status.readBigUInt64BE(9) > slot.lsn) slot.lsn = status.readBigUInt64BE(9)
    })
    client.connection.emit('replicationStart')
    const later = this.#log.filter(({ commitLsn }) => commitLsn >= parseLsn(start) && commitLsn >= slot.lsn)
    this.#send(later.flatMap(({ frames }) => frames))
    return NO_RESPONSE
  }

  #copy(text: string, values: readonly Text[], client: FakeClient): Response {
    if (text.startsWith('BEGIN ISOLATION LEVEL REPEATABLE READ')) {
      if (!text.includes("SNAPSHOT 'exported'")) this.#exported = structuredClone(this.tables)
      this.#reader = client
      this.#cursor = undefined
    }
    if (text === 'COMMIT' || text === 'ROLLBACK') this.#reader = undefined
    if (/^(CLOSE|ROLLBACK)/.test(text)) this.#cursor = undefined
    if (text.startsWith('FETCH')) return this.#cursor?.splice(0, Number(text.split(' ')[1])) ?? refusal('34000')
    if (text.startsWith('SELECT ("id") <= ($2)')) return [[Number(values[0]) <= Number(values[1]) ? 't' : 'f']]
    const rows = () => [...this.#exported[/"public"\."(\w+)"/.exec(text)?.[1] ?? ''].rows].sort(([a], [b]) => a - b)
    if (/^SELECT FROM .* LIMIT 1$/.test(text)) return rows().slice(0, 1)
    if (text.endsWith('DESC LIMIT 1'))
      return rows()
        .slice(-1)
        .map(([id]) => [String(id)])
    if (!text.startsWith('DECLARE')) return undefined
    if (client !== this.#reader || this.#cursor !== undefined) return refusal('42P03')
    const last = /\) > \(\$\d\)/.test(text) ? Number(values.at(-1)) : 0
    const limit = Number(/\(id < (\d+)\)/.exec(text)?.[1] ?? Infinity)
    this.#cursor = rows().flatMap(([, row]) =>
      Number(row[0]) > last && Number(row[0]) < limit ? [[...row, row[0]]] : []
    )
    return []
  }

  #readCatalog(text: string, values: readonly Text[], tables: Table[]): Response {
    const { slot, publication } = this
    const has = (part: string) => text.includes(part)
    if (has('SHOW')) return [[has('wal_level') ? 'logical' : this.version]]
    if (has('"isOurs"'))
      return slot && [{ isOurs: true, ...slot, process: slot.process ?? null, lsn: formatLsn(slot.lsn) }]
    if (has('AND active')) return slot?.process !== undefined && [[]]
    if (has('SELECT 1 FROM pg_publication')) return publication && [['1']]
    if (has('SELECT oid FROM pg_publication')) return publication === 'all' && [['77']]
    if (has('virtualtransaction')) return []
    if (has('"droppedBy"')) return tables.filter(({ id }) => values[0]?.split(/\D/).includes(String(id))).map(toFacts)
    if (has('SELECT DISTINCT')) return tables.filter((table) => this.#isPublished(table))
    if (has('"hasIdentity"')) return publication && tables.filter((table) => !this.#isPublished(table))
    if (has('AND NOT (NOT EXISTS')) return tables.filter(({ hasIdentity }) => !hasIdentity)
    if (has('"uniqueKey"')) return tables.filter(({ id }) => id === Number(values[0]))
    if (has('"moneyDigits"')) return TYPES
    if (has('relreplident AS code')) return tables
    if (has('has_any_column_privilege')) return [['t']]
    if (has('FROM pg_namespace n LEFT JOIN')) return tables
    if (has('json_build_array(attnum, attname)'))
      return tables.map((table) => ({
        ...table,
        columns: table.columns.map(({ name }, i) => [i + 1, name]),
        isStreamed: this.#isPublished(table)
      }))
    if (has('pg_drop_replication_slot')) this.slot = undefined
    if (has('CREATE PUBLICATION') && publication !== undefined) return refusal('42710')
    if (has('CREATE PUBLICATION')) this.publication = has('FOR ALL TABLES') ? 'all' : 'some'
    for (const table of tables) if (has(`ADD TABLE ONLY "public"."${table.name}"`)) table.isPublished = true
    return []
  }
}

/** Such as `u a1 new`: the operation, the table with the key, and the note. */
export function describe({ topic, key, value }: SourceRecord): string {
  const { op, after } = value as { op?: string; after?: ConnectObject }
  if (op === undefined) return String(topic)
  return `${op} ${topic?.split('.').at(-1)}${(key as ConnectObject | null)?.id ?? ''} ${after?.note ?? ''}`.trim()
}
