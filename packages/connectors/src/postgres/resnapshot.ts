// Requests a new snapshot of one table through the Connect REST API. The request is a token in the source's settings,
// and the source confirms it by storing the token in its offset, together with the scheduled snapshot.

import { errorText, OdradekError } from '@odradek/base'
import { type Settings, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { readRouters } from './source-settings.ts'
import { decodeRegistry, listTables, type TableState } from './tables/state.ts'

const SETTING = 'resnapshot.tables'
const TIMEOUT_MS = 60_000
const CHECK_MS = 250
const RESPONSE_BYTES_MAX = 64 << 20

export interface ResnapshotOptions {
  readonly world: World
  readonly signal: AbortSignal
  /** A worker's URL, optionally with a user and a password. */
  readonly url: URL
  /** A topic, or SCHEMA.TABLE. */
  readonly target: string
  readonly connector: string | undefined
}

export interface ResnapshotResult {
  readonly connector: string
  readonly table: string
  /** False if the request is saved, but the source has not picked it up. */
  readonly isConfirmed: boolean
}

export async function requestResnapshot(options: ResnapshotOptions): Promise<ResnapshotResult> {
  const { world, signal } = options
  const { connector, table, config } = await findTable(options)
  const token = world.random.bytes(6).toString('hex')
  const tokens = new URLSearchParams(config[SETTING] ?? '')
  tokens.set(table, token)
  await call(options, `/${encodeURIComponent(connector)}/config`, { [SETTING]: String(tokens) })

  const deadlineMs = world.clock.monotonicMs() + TIMEOUT_MS
  while (world.clock.monotonicMs() < deadlineMs && !signal.aborted) {
    await sleep(world, CHECK_MS, signal)
    // The change restarts the task, and workers reject requests during the rebalance.
    const tables = await readTables(options, connector).catch(() => [])
    if (tables.some(([, state]) => state.token === token)) return { connector, table, isConfirmed: true }
  }
  return { connector, table, isConfirmed: false }
}

async function findTable(options: ResnapshotOptions): Promise<{ connector: string; table: string; config: Settings }> {
  const { target } = options
  const matches = []
  for (const connector of options.connector === undefined ? await call<string[]>(options, '') : [options.connector]) {
    const config = await call<Settings>(options, `/${encodeURIComponent(connector)}/config`)
    if (!/Postgres(?:Source|Connector)$/.test(config['connector.class']?.trim() ?? '')) continue

    const route = readRouters(config)
    for (const [table, { topic, isGone }] of await readTables(options, connector)) {
      if (!isGone && [table, topic, route(topic)].includes(target)) matches.push({ connector, table, config })
    }
  }
  if (matches.length === 1) return matches[0]

  const choices = matches.map(({ connector, table }) => `${table} --connector ${connector}`)
  throw new OdradekError(
    'USAGE',
    matches.length === 0
      ? `No PostgreSQL source at ${options.url.origin} captures "${target}". Specify a topic or SCHEMA.TABLE`
      : `"${target}" matches several tables. Specify one of: ${choices.join('; ')}`
  )
}

async function readTables(options: ResnapshotOptions, connector: string): Promise<[string, TableState][]> {
  const path = `/${encodeURIComponent(connector)}/offsets`
  const { offsets } = await call<{ offsets: { offset: { registry?: string } | null }[] }>(options, path)
  return offsets.flatMap(({ offset }) => (offset?.registry ? listTables(decodeRegistry(offset.registry)) : []))
}

async function call<T>({ world, url }: ResnapshotOptions, path: string, patch?: Settings): Promise<T> {
  const address = `${url.origin}${url.pathname.replace(/\/$/, '')}/connectors${path}`
  try {
    const credentials = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`)).toString('base64')
    const { status, body } = await world.network.request({
      method: patch === undefined ? 'GET' : 'PATCH',
      url: address,
      headers: { 'content-type': 'application/json', ...(url.username && { authorization: `Basic ${credentials}` }) },
      body: patch && JSON.stringify(patch),
      timeoutMs: TIMEOUT_MS,
      bodyBytesMax: RESPONSE_BYTES_MAX
    })
    if (status >= 300) throw new Error(`HTTP ${status} ${body.toString().slice(0, 500)}`)
    return JSON.parse(body.toString())
  } catch (error) {
    throw new OdradekError(
      'USAGE',
      `The request to ${address} failed: ${errorText(error)}. Check --connect and --connector`
    )
  }
}
