// The PostgreSQL source: a consistent initial snapshot, then logical replication with incremental snapshots in between.
// docs/internals/cdc.md describes the model.

import { RetriableError, type SourceConnector, type SourceContext, type SourceRecord, sleep } from '@odradek/connect'
import { checkInstalled, PG } from '@odradek/connectors/shared'
import { exactBackoffMs, type World } from '@odradek/world'
import { capturedTables } from './catalog.ts'
import { loadDriver } from './database.ts'
import { checkExclusions, checkTableExclusions } from './exclusions.ts'
import { Follower } from './follower.ts'
import { contextHeaders } from './notices.ts'
import { type Batch, fromOffset, isDebeziumOffset, type Position, toOffset } from './position.ts'
import { captureScope, setIdentities } from './publication.ts'
import { connect, type Session, type Source } from './session.ts'
import { SignalTopic } from './signal-topic.ts'
import { dropSlot, findStart, type Start } from './slot.ts'
import { Snapshot } from './snapshots/blocking.ts'
import { BlockingGate } from './snapshots/blocking-gate.ts'
import { SnapshotExport } from './snapshots/export.ts'
import { LockGuard } from './snapshots/lock-guard.ts'
import { isDenied, UnreadableTables } from './snapshots/unreadable.ts'
import { SOURCE_DEFINITIONS } from './source-definitions.ts'
import { checkSourceSettings, readSourceSettings } from './source-settings.ts'
import { AbandonedGenerations } from './tables/abandoned.ts'
import { LoggedWrites } from './tables/logged-writes.ts'
import { OmissionWatch } from './tables/omissions.ts'
import { adoptTables, readCatalog } from './tables/poll.ts'
import { withRestrictions } from './tables/restrictions.ts'
import { listTables } from './tables/state.ts'
import { claimTopic } from './topics.ts'
import { reportUnmatched } from './unmatched.ts'

const RETRY_MS = 250
const RETRY_MAX_MS = 10_000
/** A connector that has never worked most likely has a wrong setting, and its status should say so. */
const FIRST_RETRIES_MAX = 5
const WARNINGS_MAX = 10_000

export function postgresSource(world: World, version: string): SourceConnector {
  return {
    type: 'source',
    name: 'odradek.PostgresSource',
    aliases: ['PostgresSource', 'PostgresConnector', 'io.debezium.connector.postgresql.PostgresConnector'],
    version,
    settings: SOURCE_DEFINITIONS,
    check(settings, origin) {
      checkSourceSettings(settings, origin)
      checkInstalled(PG, origin)
    },
    checkOffsets: (_, offsets) => {
      for (const { offset } of offsets) {
        if (offset !== null && !isDebeziumOffset(offset)) fromOffset(offset)
      }
    },
    isExactlyOnce: () => true,
    read: (context) => read(world, version, context)
  }
}

async function* read(world: World, version: string, context: SourceContext): AsyncGenerator<SourceRecord[]> {
  const { signal } = context
  const partition = { server: readSourceSettings(context.settings, undefined, true).prefix }
  const stored = await context.offsetOf(partition)
  const begun = stored && (isDebeziumOffset(stored) ? 'debezium' : fromOffset(stored).format)
  const settings = readSourceSettings(context.settings, begun)
  const driver = await loadDriver()
  const warnings = new Set<string>()
  const warn = (message: string): void => {
    if (!warnings.has(message)) context.log(message, 'WARN')
    if (warnings.size < WARNINGS_MAX) warnings.add(message)
  }
  for (const name of settings.unknown) warn(`the setting ${name} is unknown or not supported, and has no effect`)
  for (const name of settings.ineffective) warn(`${name} has no effect, since the topics have record.format=odradek`)
  const source = {
    headers: contextHeaders(settings, world),
    world,
    driver,
    address: settings.address,
    signal,
    settings,
    context,
    version,
    partition,
    topicOwners: new Map<string, string>(),
    loggedWrites: new LoggedWrites(),
    unreadable: new UnreadableTables(world, context, settings),
    omissions: new OmissionWatch(world, context, settings),
    warn
  }
  context.onMetrics?.(() => source.unreadable.metrics())
  try {
    yield* readWithRetries(source, stored !== undefined)
  } finally {
    if (settings.dropsSlot && signal.aborted) await dropSlot(source)
  }
}

async function* readWithRetries(base: Omit<Source, 'storedLsn'>, hasOffset: boolean): AsyncGenerator<SourceRecord[]> {
  const { world, context, signal, settings, partition } = base
  let storedLsn = 0n
  let reached: Position | undefined
  context.onCommitted((_, offset) => {
    const { system, timeline, lsn } = fromOffset({ ...offset, registry: null })
    // An offset from before a fail-over may be stored after it.
    if (system === reached?.system && timeline === reached.timeline) storedLsn = lsn
  })
  const source = { ...base, storedLsn: () => storedLsn }
  const restarts = { count: 0 }
  const abandoned = new AbandonedGenerations()
  for (let retries = 0; !signal.aborted; retries++) {
    try {
      for await (const { records, position, isBarrier } of readSession(source, reached, restarts)) {
        if (records.length > 0 || position.lsn !== reached?.lsn) retries = 0
        // A new session may be on another server, whose slot must not receive a position of the old server.
        if (position.system !== reached?.system || position.lsn < storedLsn) storedLsn = 0n
        const storesOffsets = isBarrier || position.registry !== reached?.registry
        reached = position
        source.unreadable.onRequests(position.requests)
        const repeated = abandoned.onBatch({ records, position })
        yield [
          ...records,
          ...repeated,
          { isOffsetOnly: true, value: null, partition, offset: toOffset(position), storesOffsets }
        ]
      }
      // Yielding a lock is not a failure.
      retries = -1
    } catch (error) {
      if (signal.aborted) return
      const retriesMax =
        settings.retriesMax < 0 && !hasOffset && reached === undefined ? FIRST_RETRIES_MAX : settings.retriesMax
      if (!(error instanceof RetriableError)) throw error
      // The worker would retry after a RetriableError.
      if (retries === retriesMax) throw new Error(error.message, { cause: error })
      const delayMs = exactBackoffMs({ initialMs: RETRY_MS, maxMs: RETRY_MAX_MS }, retries)
      context.log(`${error.message}; the next attempt follows in ${delayMs} ms`, 'WARN')
      await sleep(world, delayMs, signal)
    }
  }
}

async function* readSession(
  source: Source,
  reached: Position | undefined,
  restarts: { count: number }
): AsyncGenerator<Batch> {
  const database = await connect(source)
  const { settings } = source
  const guard = new LockGuard(source, database, restarts)
  let gate: BlockingGate | undefined
  let signals: SignalTopic | undefined
  try {
    const [[version]] = await database.query('SHOW server_version_num')
    const session = { ...source, database, guard, serverVersion: Number(version) }
    const exclusions = reached?.exclusions ?? (await checkTableExclusions(session))
    const hidden = reached === undefined ? await checkExclusions(session) : []
    await setIdentities(session)
    let { position, hasEarlierRecords } = await findStart(session, reached)
    position = withRestrictions(settings, { ...position, exclusions }, hidden)
    const captured = await capturedTables(session)
    for (const table of captured) claimTopic(session, table)
    if (reached === undefined) await reportUnmatched(session, captured, position)
    if (settings.signalTable !== '' && !captured.some(settings.isSignalTable))
      session.warn(
        `signal.data.collection: the table ${settings.signalTable} is not in the publication, so no signal arrives`
      )
    if (!settings.hasSnapshots)
      position = {
        ...position,
        tables: undefined,
        partial: position.requests.length > 0 ? position.partial : undefined
      }
    else if (settings.snapshotsAtEachStart && reached === undefined && hasEarlierRecords)
      position = { ...position, tables: '', partial: undefined, scope: '' }
    else if (position.tables === undefined)
      position = { ...position, tables: captured.map(({ mark }) => mark).join(), scope: await captureScope(session) }
    if (listTables(position.registry).length === 0 && (hasEarlierRecords || !settings.hasSnapshots))
      position = adoptTables(session, position, await readCatalog(session, position))
    // An old slot cannot be read before its publication was created, so a new connector's first offset is that of its
    // snapshot.
    if (hasEarlierRecords || !settings.hasSnapshots) yield { records: [], position }
    signals = SignalTopic.open(session, position)

    const isInitial =
      settings.hasSnapshots &&
      (position.scope === undefined || (settings.snapshotsAtEachStart && position.tables === ''))
    const initial = isInitial ? await SnapshotExport.start(session) : undefined
    let snapshot = initial && (await Snapshot.begin(session, position, await initial.open()))
    gate = new BlockingGate(session)
    for (; !session.signal.aborted; hasEarlierRecords = true) {
      snapshot ??= await gate.begin(position)
      if (snapshot !== undefined) {
        position = yield* copySnapshot(session, snapshot, { position, hasEarlierRecords })
        snapshot = undefined
      }
      position = yield* new Follower(session, position, { signals, gate }).run()
    }
  } catch (error) {
    if (!guard.hasYielded || !(error instanceof RetriableError)) throw error
    source.context.log('the snapshot released its locks for a waiting statement, and will resume')
  } finally {
    await guard.close()
    await Promise.all([database.close(), signals?.close(), gate?.close()])
  }
}

async function* copySnapshot(session: Session, snapshot: Snapshot, start: Start): AsyncGenerator<Batch, Position> {
  let { position } = start
  try {
    if (start.hasEarlierRecords) position = yield* new Follower(session, position, { snapshot }).run()
    return yield* snapshot.copy(position)
  } catch (error) {
    // A privilege was revoked after the snapshot began. The next one postpones that table.
    throw isDenied(error) && session.settings.pausesUnreadableTables ? new RetriableError(error.message) : error
  }
}
