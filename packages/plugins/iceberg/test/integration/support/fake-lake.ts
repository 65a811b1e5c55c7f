// A bucket and a REST catalog as one function, and a plain reader of their tables.
import assert from 'node:assert/strict'
import type { Settings } from '@odradek/connect'
import type { HttpRequest, HttpResponse, World } from '@odradek/world'
import { loadParquet } from '../../../src/data/parquet.ts'
import { readRows } from '../../../src/data/reader.ts'
import { readSettings } from '../../../src/settings.ts'
import { openCatalog } from '../../../src/sink-environment.ts'
import { type LiveFile, listFiles } from '../../../src/table/manifests.ts'
import {
  applyUpdates,
  branchHead,
  currentSchema,
  firstMetadata,
  formatJson,
  type NewTable,
  parseJson,
  type TableMetadata,
  type Update
} from '../../../src/table/metadata.ts'
import { Table } from '../../../src/table/table.ts'

const parquet = await loadParquet()
const PAGE_KEYS = 4
const S3 = {
  'iceberg.catalog.s3.endpoint': 'http://127.0.0.1:1',
  'iceberg.catalog.s3.access-key-id': 'own',
  'iceberg.catalog.s3.secret-access-key': 'secret'
}
export const REST = { ...S3, 'iceberg.catalog.type': 'rest', 'iceberg.catalog.uri': 'http://127.0.0.1:2' }
export const NO_SUCH_KEY: HttpResponse = { status: 404, body: Buffer.from('<Error><Code>NoSuchKey</Code></Error>') }
export const BUCKET = { ...S3, 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': 's3://lake' }

export const reply = (status: number, body: unknown = {}): HttpResponse => ({
  status,
  body: Buffer.from(formatJson(body))
})

export class FakeLake {
  readonly objects = new Map<string, Buffer>()
  readonly tables = new Map<string, { metadata: TableMetadata; 'metadata-location': string }>()
  vended: object = {}
  warehouse = 's3://lake'
  #versions = 0

  handle(request: HttpRequest): HttpResponse {
    const url = new URL(request.url)
    return url.port === '1' ? this.#handleS3(url, request) : this.#handleRest(url, request)
  }

  #handleS3({ pathname, searchParams }: URL, { method, headers, body }: HttpRequest): HttpResponse {
    const location = `s3:/${decodeURIComponent(pathname)}`
    const [found, prefix] = [this.objects.get(location), searchParams.get('prefix')]
    if (prefix !== null) {
      const all = [...this.objects.keys()].map((name) => name.slice(location.length + 1))
      const after = searchParams.get('continuation-token') ?? ''
      const keys = all.filter((key) => key.startsWith(prefix) && key > after).sort()
      const page = keys.slice(0, PAGE_KEYS).map((key) => `<Key>${key}</Key>`)
      const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${keys[PAGE_KEYS - 1]}</NextContinuationToken>`
      const xml = `<ListBucketResult>${page.join('')}${keys.length > PAGE_KEYS ? next : ''}</ListBucketResult>`
      return { status: 200, body: Buffer.from(xml) }
    }
    const range = /^bytes=(\d+)-(\d+)$/.exec(String(headers.range))
    if (found && range) {
      const part = found.subarray(Number(range[1]), Number(range[2]) + 1)
      return { status: 206, headers: { 'content-range': `bytes ${range[1]}-${range[2]}/${found.length}` }, body: part }
    }
    if (method === 'GET') return found ? { status: 200, body: found } : NO_SUCH_KEY
    if (found && headers['if-none-match']) return reply(412)
    if (method === 'PUT') this.objects.set(location, Buffer.from(body ?? ''))
    else this.objects.delete(location)
    return reply(200)
  }

  #handleRest({ pathname }: URL, { body }: HttpRequest): HttpResponse {
    if (pathname === '/v1/config') return reply(200, { overrides: { prefix: 'p' } })
    if (pathname === '/v1/p/namespaces') return reply(409)
    const [, namespace, last] = /^\/v1\/p\/namespaces\/([^/]+)\/tables\/?(.*)$/.exec(pathname) ?? assert.fail(pathname)
    const given = parseJson<NewTable & { name?: string; updates: Update[]; requirements: Settings[] }>(body ?? '{}')
    const name = `${namespace}.${given.name ?? last}`
    const found = this.tables.get(name)
    const store = (metadata: TableMetadata): HttpResponse =>
      reply(200, this.tables.set(name, { metadata, 'metadata-location': `v${++this.#versions}` }).get(name))
    const identity = { uuid: `uuid${this.#versions}`, location: `${this.warehouse}/${name}`, nowMs: 0 }
    if (last === '') return found ? reply(409) : store(firstMetadata(given, identity))
    if (found === undefined) return reply(404)
    if (body === undefined) return reply(200, { ...found, ...this.vended })
    const { metadata } = found
    for (const { type: _, ref, ...wanted } of given.requirements) {
      const actual: Record<string, unknown> = {
        uuid: metadata['table-uuid'],
        'snapshot-id': metadata.refs[ref]?.['snapshot-id'] ?? null,
        'current-schema-id': metadata['current-schema-id'],
        'last-assigned-field-id': metadata['last-column-id'],
        'last-assigned-partition-id': metadata['last-partition-id']
      }
      if (Object.entries(wanted).some(([key, value]) => actual[key] !== value)) return reply(409)
    }
    return store(applyUpdates(metadata, given.updates, 0))
  }
}

export function withRequests(world: World, request: (request: HttpRequest) => Promise<HttpResponse>): World {
  return { ...world, network: { ...world.network, request } }
}

export function findTable(world: World, catalog: Settings, name: string): Promise<Table | undefined> {
  return Table.load(world, openCatalog(world, readSettings({ ...catalog, 'iceberg.tables': name })), name)
}

/** Guarantee I3. pyiceberg cannot read a snapshot that has equality deletes. */
export async function assertNoEqualityDeletes(table: Table): Promise<void> {
  const files = await listFiles(table, branchHead(table.metadata, 'main'))
  assert.ok(
    files.every(({ content }) => content !== 2),
    'I3: the current snapshot has equality deletes'
  )
}

const POSITIONS = {
  type: 'struct',
  fields: [
    { id: 2147483546, name: 'file_path', required: true, type: 'string' },
    { id: 2147483545, name: 'pos', required: true, type: 'long' }
  ]
} as const

/** Applies both kinds of deletes as the specification says. */
export async function readTable(table: Table | undefined, branch = 'main'): Promise<Record<string, unknown>[]> {
  if (table === undefined) return []
  const schema = currentSchema(table.metadata)
  const found: { file: LiveFile; row: readonly unknown[]; position: number }[] = []
  for (const file of await listFiles(table, branchHead(table.metadata, branch))) {
    const pages = readRows(parquet, await table.files.read(file.file_path), file.content === 1 ? POSITIONS : schema)
    for (const [position, row] of (await Array.fromAsync(pages)).flat().entries()) found.push({ file, row, position })
  }
  const deletes = found.filter(({ file }) => file.content !== 0)
  const isDeleted = (data: (typeof found)[number]): boolean =>
    deletes.some(({ file, row }) => {
      const isInPartition = file.specId === data.file.specId && String(file.partition) === String(data.file.partition)
      if (file.content === 1) {
        const isNamed = row[0] === data.file.file_path && row[1] === data.position
        return isNamed && isInPartition && file.sequence >= data.file.sequence
      }
      return (
        file.sequence > data.file.sequence &&
        (file.partition.length === 0 || isInPartition) &&
        schema.fields.every(({ id }, i) => !file.equality_ids?.includes(id) || row[i] === data.row[i])
      )
    })
  return found
    .filter((each) => each.file.content === 0 && !isDeleted(each))
    .map(({ row }) =>
      Object.fromEntries(schema.fields.flatMap(({ name }, i) => (row[i] === null ? [] : [[name, row[i]]])))
    )
    .sort((a, b) => Number(a.id) - Number(b.id))
}
