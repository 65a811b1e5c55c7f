// Programs of Apache Iceberg that judge our tables: its REST catalog, its Java reader, pyiceberg, and its sink.
// A table is named `namespace.table` in the catalog, or by the path of its folder or metadata file.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventually } from '../../../../../../test/client/eventually.ts'
import { freePort } from '../../../../../../test/support/brokers.ts'
import {
  compiledJava,
  icebergClassPath,
  lightJava,
  nessieServer,
  pythonWithClients
} from '../../../../../../test/support/toolchains.ts'

export type JudgedRow = Record<string, unknown>

const START_MS = 120_000
const QUIET = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'

/** For `toolchain`. */
export const installJudges = () => ({
  classPath: compiledJava('IcebergJudge', icebergClassPath()),
  python: pythonWithClients('iceberg.txt')
})

function start([program, ...args]: readonly string[]) {
  const child = spawn(program, args)
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output = output.slice(-6000) + text))
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await closed
  }
  const waitFor = async (isReady: () => Promise<boolean> | boolean): Promise<void> => {
    try {
      await eventually(async () => assert.ok(child.exitCode !== null || (await isReady()), output), START_MS)
      assert.equal(child.exitCode, null, output)
    } catch (error) {
      await stop()
      throw error
    }
  }
  return { pid: child.pid as number, output: () => output, waitFor, stop }
}

/** The warehouse is in `dir`. */
export async function startCatalog(dir: string, classPath = installJudges().classPath) {
  const warehouse = `file://${join(dir, 'warehouse')}`
  const flags = ['-Xmx400m', ...lightJava, QUIET, `-Djava.io.tmpdir=${dir}`]
  const { output, waitFor, stop } = start(['java', ...flags, '-cp', classPath, 'IcebergJudge', warehouse])
  const port = () => /^(\d+)\n/m.exec(output())?.[1]
  await waitFor(() => port() !== undefined)
  const uri = `http://127.0.0.1:${port()}`
  const request = async <T>(path: string, body?: object): Promise<T> => {
    const response = await fetch(uri + path, body && { method: 'POST', body: JSON.stringify(body) })
    const text = await response.text()
    assert.ok(response.ok, text.slice(0, 3000))
    return JSON.parse(text)
  }
  const judge = <T>(what: string, table: string) => request<T>(`/judge/${what}?${new URLSearchParams({ table })}`)
  return {
    uri,
    warehouse,
    /** A GET, or with a body a POST. */
    request,
    /** The rows that Java reads, in any order. */
    read: (table: string) => judge<JudgedRow[]>('rows', table),
    /** The partition, counts and bounds of each data file. */
    files: (table: string) => judge<{ partition: string; rows: number; metrics: JudgedRow[] }[]>('files', table),
    /** The filters for a value of the table with which Java does not find exactly that value's rows. */
    wrongFilters: (table: string) => judge<string[]>('filters', table),
    stop,
    [Symbol.asyncDispose]: stop
  }
}

/** Nessie in memory, with the warehouse `s3://records/nessie` at the server that AWS's variables name. */
export async function startNessie(dir: string, aws: Record<string, string>) {
  const [port, managementPort] = [await freePort(), await freePort()]
  const s3 = 'nessie.catalog.service.s3.default-options'
  const properties = {
    'java.io.tmpdir': dir,
    'quarkus.http.host': '127.0.0.1',
    'quarkus.http.port': port,
    'quarkus.management.host': '127.0.0.1',
    'quarkus.management.port': managementPort,
    'quarkus.otel.sdk.disabled': true,
    'nessie.catalog.default-warehouse': 'lake',
    'nessie.catalog.warehouses.lake.location': 's3://records/nessie',
    [`${s3}.endpoint`]: aws.AWS_ENDPOINT_URL_S3,
    [`${s3}.region`]: aws.AWS_REGION,
    [`${s3}.path-style-access`]: true,
    [`${s3}.access-key`]: 'urn:nessie-secret:quarkus:keys',
    'keys.name': aws.AWS_ACCESS_KEY_ID,
    'keys.secret': aws.AWS_SECRET_ACCESS_KEY
  }
  const flags = Object.entries(properties).map(([name, value]) => `-D${name}=${value}`)
  const { java, jar } = nessieServer()
  const { output, waitFor, stop } = start([java, '-Xmx600m', ...lightJava, ...flags, '-jar', jar])
  const uri = `http://127.0.0.1:${port}/iceberg`
  await waitFor(async () => (await fetch(`${uri}/v1/config`).catch(() => undefined))?.ok === true)
  return { uri, output, [Symbol.asyncDispose]: stop }
}

export async function readWithPython(
  catalogUri: string,
  scans: readonly { table: string; filter?: string; properties?: Record<string, string> }[]
): Promise<{ types: Record<string, string>; rows: JudgedRow[] }[]> {
  const args = [join(import.meta.dirname, 'read.py'), catalogUri, JSON.stringify(scans)]
  return JSON.parse((await promisify(execFile)(installJudges().python, args, { maxBuffer: 64 << 20 })).stdout)
}

/** The command of Apache's standalone worker with its Iceberg sink. */
export function apacheWorker(dir: string, flags: readonly string[] = ['-Xmx700m', ...lightJava]): string[] {
  const main = 'org.apache.kafka.connect.cli.ConnectStandalone'
  return ['java', ...flags, QUIET, `-Djava.io.tmpdir=${dir}`, '-cp', icebergClassPath(), main]
}

/** Starts a standalone worker, ours or Apache's, that reads JSON. */
export async function startWorker(command: readonly string[], { dir, brokers }: { dir: string; brokers: string }) {
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const file = join(dir, `${port}.properties`)
  const settings = [
    `bootstrap.servers=${brokers}`,
    `listeners=${url}`,
    'key.converter=org.apache.kafka.connect.storage.StringConverter',
    'value.converter=org.apache.kafka.connect.json.JsonConverter',
    `offset.storage.file.filename=${file}.offsets`,
    // Apache's sink takes part in commits only when the worker's poll returns, which this interval limits.
    'offset.flush.interval.ms=500',
    'plugin.discovery=service_load'
  ]
  writeFileSync(file, settings.join('\n'))
  const { pid, output, waitFor, stop } = start([...command, file])
  await waitFor(async () => (await fetch(`${url}/health`).catch(() => undefined))?.ok === true)
  const request = async (method: string, path: string, body?: object): Promise<string> => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/connectors${path}`, { method, headers, body: JSON.stringify(body) })
    const text = await response.text()
    assert.ok(response.ok, text)
    return text
  }
  return {
    pid,
    output,
    create: (name: string, config: Record<string, string>) => request('PUT', `/${name}/config`, config),
    remove: (name: string) => request('DELETE', `/${name}`),
    /** The stack trace of a connector or task that has failed. */
    failure: async () => /"trace":.{0,4000}/.exec(await request('GET', '?expand=status'))?.[0],
    stop,
    [Symbol.asyncDispose]: stop
  }
}
