// A task of the sink on a fake lake, in virtual time.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import type { ConnectValue, GivenRecord, Settings, SinkContext } from '@odradek/connect'
import { toRecords } from '@odradek/testkit/connect-records'
import { complete } from '@odradek/testkit/virtual-time'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { HttpRequest, HttpResponse, World } from '@odradek/world'
import { openSink } from '../../../src/sink.ts'
import { listFiles } from '../../../src/table/manifests.ts'
import { branchHead } from '../../../src/table/metadata.ts'
import { FakeLake, findTable, REST, readTable, withRequests } from './fake-lake.ts'

export const BASE = {
  ...REST,
  name: 'c',
  'iceberg.tables': 'db.t',
  'iceberg.tables.auto-create-enabled': 'true',
  'iceberg.control.commit.interval-ms': '1000'
}
export const UPSERTS = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.default-id-columns': 'id' }

export const isCommit = ({ method, url }: HttpRequest): boolean => method === 'POST' && url.includes('/tables/')
export const isUpload = ({ method, url }: HttpRequest): boolean => method === 'PUT' && url.endsWith('.parquet')

type Intercept = (request: HttpRequest) => HttpResponse | undefined | false | Promise<HttpResponse | undefined>

export class VirtualLake extends FakeLake {
  readonly time = new VirtualWorld()
  readonly requests: HttpRequest[] = []
  intercept: Intercept = () => undefined
  readonly world = withRequests(this.time as VirtualWorld & World, async (request) => {
    this.requests.push(request)
    // A caller that does not wait for a change gets ahead of it.
    if (request.method !== 'GET') await setImmediate()
    return (await this.intercept(request)) || this.handle(request)
  })

  get metadata() {
    return (this.tables.get('db.t') ?? assert.fail('there is no table')).metadata
  }

  get parquetPaths(): string[] {
    return [...this.objects.keys()].filter((path) => path.endsWith('.parquet')).sort()
  }

  /** Runs `meanwhile` before the first matching request. A response of it replaces that of the lake. */
  before(matches: (request: HttpRequest) => boolean, meanwhile: (request: HttpRequest) => unknown): void {
    this.intercept = async (request) => {
      if (!matches(request)) return undefined
      this.intercept = () => undefined
      const result = await meanwhile(request)
      return 'status' in Object(result) ? (result as HttpResponse) : undefined
    }
  }

  complete<T>(work: Promise<T>): Promise<T> {
    return complete(this.time, work, 200)
  }

  async table(name = 'db.t') {
    return (await findTable(this.world, REST, name)) ?? assert.fail(`there is no table ${name}`)
  }

  async rows(name?: string) {
    return readTable(await this.table(name))
  }

  async ids(name?: string): Promise<unknown[]> {
    return (await this.rows(name)).map(({ id }) => id)
  }

  async files() {
    return listFiles(await this.table(), branchHead(this.metadata, 'main'))
  }

  async open(given: Settings = {}, context: Partial<SinkContext> = {}) {
    const seen = { rejected: [] as number[], warnings: [] as string[], rewinds: 0, offset: 0 }
    const sink = await openSink(this.world, {
      settings: { ...BASE, ...given },
      signal: new AbortController().signal,
      reject: async ({ offset }) => void seen.rejected.push(offset),
      rewind: () => void seen.rewinds++,
      log: (message, level) => void (level === 'WARN' && seen.warnings.push(message)),
      ...context
    })
    const write = (...records: GivenRecord[]) =>
      this.complete(sink.write(toRecords(records.map((each) => ({ topicId: 'A', offset: seen.offset++, ...each })))))
    const commit = async (...values: ConnectValue[]) => {
      await write(...values.map((value) => ({ value })))
      await this.complete(sink.flush({ isFinal: true }))
    }
    return Object.assign(seen, {
      lake: this,
      sink,
      write,
      commit,
      maintenance: () => this.complete(sink.maintenance.run('db.t'))
    })
  }
}
