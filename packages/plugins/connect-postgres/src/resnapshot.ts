// Requests a new snapshot of one table through the Connect REST API. The request is a token in the source's settings,
// and the source confirms it by storing the token in its offset, together with the scheduled snapshot.

import { errorText, OdradekError } from '@odradek/base'
import { type ConnectObject, list, type Settings, sleep, wholePattern } from '@odradek/connect'
import type { World } from '@odradek/world'
import { fromOffset, type Position } from './position.ts'
import { readRouters } from './source-settings.ts'
import { listTables, TRUNCATE_SUFFIX } from './tables/state.ts'
import { findReload } from './tables/transitions.ts'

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
  /** Sends a truncate before the rows, for readers that do not follow generations. */
  readonly truncates?: boolean
}

export interface ResnapshotResult {
  readonly connector: string
  readonly table: string
  /** False if the request is saved, but the source has not published the first records. */
  readonly isConfirmed: boolean
  /** Describes the transaction that blocks an unconfirmed snapshot, if the source has reported one. */
  readonly waitsFor?: string
  /** The failed sinks of the topic, which recover from the new generation. */
  readonly restarted: readonly string[]
  /** The sinks for which a truncate was requested. */
  readonly truncatesFor: readonly string[]
}

interface TopicSink {
  readonly name: string
  readonly config: Settings
  readonly hasFailed: boolean
}

export async function requestResnapshot(options: ResnapshotOptions): Promise<ResnapshotResult> {
  const { world, signal } = options
  const { connector, table, topic, config } = await findTable(options)
  const truncatesFor = (await listSinks(options, topic)).filter(needsTruncate).map(({ name }) => name)
  const truncates = options.truncates || truncatesFor.length > 0
  const token = world.random.bytes(6).toString('hex') + (truncates ? TRUNCATE_SUFFIX : '')
  const tokens = new URLSearchParams(config[SETTING] ?? '')
  tokens.set(table, token)
  await call(options, `/${encodeURIComponent(connector)}/config`, 'PATCH', { [SETTING]: String(tokens) })

  const deadlineMs = world.clock.monotonicMs() + TIMEOUT_MS
  let waitsFor: string | undefined
  while (world.clock.monotonicMs() < deadlineMs && !signal.aborted) {
    await sleep(world, CHECK_MS, signal)
    // The change restarts the task, and workers reject requests during the rebalance.
    const position = await readPosition(options, connector, config).catch(() => undefined)
    const state = position?.registry?.tables[table]
    if (position === undefined || state?.token !== token) continue
    waitsFor = findReload(position, state.shape.id)?.waitsFor
    if (!hasPublished(position, state.shape.id)) continue

    const restarted = await restartFailedSinks(options, readRouters(config)(state.topic))
    return { connector, table, isConfirmed: true, restarted, truncatesFor }
  }
  return { connector, table, isConfirmed: false, restarted: [], truncatesFor, ...(waitsFor && { waitsFor }) }
}

function hasPublished(position: Position, tableId: number): boolean {
  const request = findReload(position, tableId)
  return (
    request === undefined || Boolean(request.hasTruncated || request.cursor) || position.partial?.tableId === tableId
  )
}

/**
 * Whether a sink applies truncates, but may be unable to swap on the generation header alone. A sink that turns out
 * to be unable to swap, for example because of its role, logs a warning itself.
 */
function needsTruncate({ config }: TopicSink): boolean {
  const has = (name: string, value: string): boolean => (config[name] ?? 'false').trim().toLowerCase() === value
  const canCreate = has('auto.create', 'true') || has('schema.evolution', 'basic')
  const swaps = has('insert.mode', 'upsert') && has('delete.enabled', 'true') && canCreate
  return !has('truncate.enabled', 'false') && !swaps
}

async function listSinks(options: ResnapshotOptions, topic: string): Promise<TopicSink[]> {
  type Expanded = { info: { config: Settings }; status: { tasks: { state: string }[] } }
  const connectors = await call<Record<string, Expanded>>(options, '?expand=info&expand=status')
  const readsTopic = (config: Settings): boolean =>
    config['topics.regex']
      ? wholePattern(config, 'topics.regex').test(topic)
      : list(config.topics ?? '').includes(topic)
  return Object.entries(connectors)
    .filter(([, { info }]) => readsTopic(info.config))
    .map(([name, { info, status }]) => ({
      name,
      config: info.config,
      hasFailed: status.tasks.some(({ state }) => state === 'FAILED')
    }))
}

async function restartFailedSinks(options: ResnapshotOptions, topic: string): Promise<string[]> {
  const failed = (await listSinks(options, topic)).filter(({ hasFailed }) => hasFailed).map(({ name }) => name)
  for (const name of failed)
    await call(options, `/${encodeURIComponent(name)}/restart?includeTasks=true&onlyFailed=true`, 'POST')
  return failed
}

async function findTable(
  options: ResnapshotOptions
): Promise<{ connector: string; table: string; topic: string; config: Settings }> {
  const { target } = options
  const matches = []
  for (const connector of options.connector === undefined ? await call<string[]>(options, '') : [options.connector]) {
    const config = await call<Settings>(options, `/${encodeURIComponent(connector)}/config`)
    if (!/Postgres(?:Source|Connector)$/.test(config['connector.class']?.trim() ?? '')) continue

    const route = readRouters(config)
    for (const [table, { topic, isGone }] of listTables((await readPosition(options, connector, config))?.registry)) {
      if (!isGone && [table, topic, route(topic)].includes(target))
        matches.push({ connector, table, topic: route(topic), config })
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

async function readPosition(
  options: ResnapshotOptions,
  connector: string,
  config: Settings
): Promise<Position | undefined> {
  const prefix = (config['topic.prefix'] || config['database.server.name'])?.trim()
  const path = `/${encodeURIComponent(connector)}/offsets`
  const { offsets } = await call<{ offsets: { partition: ConnectObject; offset: ConnectObject | null }[] }>(
    options,
    path
  )
  // A config provider may supply the prefix.
  const stored = (offsets.find(({ partition }) => partition.server === prefix) ?? offsets.at(-1))?.offset
  return stored?.registry ? fromOffset(stored) : undefined
}

async function call<T>(
  { world, url }: ResnapshotOptions,
  path: string,
  method: 'GET' | 'PATCH' | 'POST' = 'GET',
  patch?: Settings
): Promise<T> {
  const address = `${url.origin}${url.pathname.replace(/\/$/, '')}/connectors${path}`
  try {
    const credentials = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`)).toString('base64')
    const { status, body } = await world.network.request({
      method,
      url: address,
      headers: { 'content-type': 'application/json', ...(url.username && { authorization: `Basic ${credentials}` }) },
      body: patch && JSON.stringify(patch),
      timeoutMs: TIMEOUT_MS,
      bodyBytesMax: RESPONSE_BYTES_MAX
    })
    if (status >= 300) throw new Error(`HTTP ${status} ${body.toString().slice(0, 500)}`)
    return JSON.parse(body.toString() || 'null')
  } catch (error) {
    throw new OdradekError(
      'USAGE',
      `The request to ${address} failed: ${errorText(error)}. Check --connect and --connector`
    )
  }
}
