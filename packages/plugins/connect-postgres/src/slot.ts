// Finds the position at which a session starts, and creates the slot for a new connector. Only stored offsets are
// confirmed to the slot, so a slot that is ahead of the offset proves a gap. PostgreSQL itself would silently continue
// after the gap.

import { type ConnectObject, RetriableError, sleep } from '@odradek/connect'
import { capturedTables } from './catalog.ts'
import { quoteName } from './database.ts'
import { formatLsn, fromOffset, isDebeziumOffset, type Position, parseLsn } from './position.ts'
import { createPublication, hasPublication, publishTables } from './publication.ts'
import { connect, type Session, type Source, withReplication } from './session.ts'
import { readFacts } from './tables/facts.ts'
import type { Omission } from './tables/findings.ts'
import { describeOmissions, findOmissions } from './tables/omissions.ts'
import { readCatalog } from './tables/poll.ts'
import { Drift } from './tables/shape.ts'
import { withOwed } from './tables/transitions.ts'
import { adoptUpgrade, mayBeUpgraded, rebindRestrictions } from './upgrade.ts'

const RELEASE_CHECKS_MAX = 30
const RELEASE_CHECK_MS = 100
const DROP_MS = 4000

interface Slot {
  readonly isOurs: boolean
  readonly isLost: boolean
  readonly process: number | null
  readonly lsn: string
  /** Null before version 17. */
  readonly isFailover: boolean | null
}

export interface Server extends Pick<Position, 'system' | 'timeline' | 'lsn'> {
  /** The ancestors of the server's timeline, each with the position where the server left it. */
  readonly history: ReadonlyMap<number, bigint>
}

export interface Start {
  readonly position: Position
  /** False when the slot or the publication is new: no earlier task has sent records from them. */
  readonly hasEarlierRecords: boolean
}

/** `reached` is the position of this task before it lost its connections. */
export async function findStart(session: Session, reached: Position | undefined): Promise<Start> {
  const { settings, context, database, partition } = session
  const server = await identify(session)
  let slot = await awaitInactiveSlot(session)
  // The offset is read after the release of the slot, because an earlier task may advance both until then.
  const offset = await context.offsetOf(partition)
  const inherited = offset !== undefined && isDebeziumOffset(offset) ? offset : undefined
  const stored = offset && !inherited ? fromOffset(offset) : undefined
  const isOvertaken =
    reached !== undefined && stored?.system === reached.system && stored.lsn > reached.lsn && stored.lsn <= server.lsn
  let known = isOvertaken ? stored : (reached ?? stored ?? (inherited && takeOver(inherited, slot, server)))
  if (settings.isFailoverSlot && slot?.isFailover === false)
    session.warn(`slot.failover has no effect on the existing replication slot ${settings.slot}`)
  const isPublished = await hasPublication(session)
  let upgradeAdvice = ''
  if (known !== undefined && known.system !== server.system && isPublished && slot !== undefined && !slot.isLost) {
    const [lsn, poll] = [parseLsn(slot.lsn), await readCatalog(session, known)]
    const isStated = settings.upgradedSlotLsn !== '' && parseLsn(settings.upgradedSlotLsn) === lsn
    const isPossible = mayBeUpgraded(known, lsn, poll)
    if (isPossible && isStated)
      known = { ...adoptUpgrade(known, poll), system: server.system, timeline: server.timeline, lsn }
    else if (isPossible)
      upgradeAdvice = `. If pg_upgrade preserved this slot, and nobody advanced or recreated it, set slot.upgraded.lsn=${slot.lsn} to continue`
  }
  if (known !== undefined) {
    const gap = isPublished ? findGap(known, slot, server) : `has lost its publication ${settings.publication}`
    if (gap === undefined) {
      await publishTables(session, false)
      return { position: { ...known, format: settings.format, timeline: server.timeline }, hasEarlierRecords: true }
    }
    const message = `the replication slot ${settings.slot} ${gap}, so changes after ${formatLsn(known.lsn)} may be missing`
    // Deleting the offsets would also start anew, but only they record the renames of excluded columns.
    if (!settings.canStartAnew)
      throw new Error(`${message}${upgradeAdvice}. For a new snapshot, set snapshot.mode=when_needed`)
    context.log(`${message}; a new snapshot follows`, 'WARN')
  }
  const isNew = offset === undefined && known === undefined
  // The publication must be older than the slot, which reads the catalog as it was at each change.
  if (!isPublished) await createPublication(session, isNew)
  const unpublished = await publishTables(session, true)
  if (isNew && settings.stopsForOmissions) await checkNothingOmitted(session, unpublished)
  const tolerated = isNew && settings.stopsForOmissions ? '' : known?.tolerated
  if (known !== undefined && known.system !== server.system)
    known = rebindRestrictions(known, (await readCatalog(session, known)).tables)
  if (slot?.isLost) {
    await database.query('SELECT pg_drop_replication_slot($1)', [settings.slot])
    slot = undefined
  }
  const lsn = parseLsn(slot?.lsn ?? (await createSlot(session)))
  const position = {
    format: settings.format,
    system: server.system,
    timeline: server.timeline,
    scope: undefined,
    requests: [],
    ...(known?.nextSignal !== undefined && { nextSignal: known.nextSignal }),
    ...(known?.registry !== undefined && { registry: known.registry }),
    ...(known?.exclusions !== undefined && { exclusions: known.exclusions }),
    ...(tolerated !== undefined && { tolerated }),
    lsn,
    changes: 0,
    tables: settings.hasSnapshots ? '' : undefined,
    partial: undefined
  }
  // The gap may have had deletes.
  return { position: withOwed(position, Drift.ROWS), hasEarlierRecords: slot !== undefined && isPublished }
}

async function checkNothingOmitted(session: Session, unpublished: readonly Omission[]): Promise<void> {
  const ids = (await capturedTables(session)).map(({ id }) => id)
  const found = [...unpublished, ...(await findOmissions(session, await readFacts(session, ids)))]
  const omissions = found.filter(({ isLatent }) => !isLatent)
  if (omissions.length > 0) throw new Error(describeOmissions(omissions))
}

/**
 * Debezium advances its slot beyond its offsets, so only the slot counts. Undefined when its snapshot was interrupted.
 */
function takeOver(offset: ConnectObject, slot: Slot | undefined, { system, timeline }: Server): Position | undefined {
  if (offset.snapshot && offset.snapshot_completed !== true && offset.last_snapshot_record !== true) return undefined
  const lsn = slot?.lsn ? parseLsn(slot.lsn) : BigInt(String(offset.lsn))
  return {
    format: 'debezium',
    system,
    timeline,
    lsn,
    changes: 0,
    tables: undefined,
    partial: undefined,
    scope: undefined,
    requests: []
  }
}

/**
 * Another client may advance or drop the slot during a snapshot. The next session then reports a gap, or starts over.
 */
export async function verifySlot(session: Session, position: Position): Promise<void> {
  const gap = findGap(position, await awaitInactiveSlot(session), { ...position, history: new Map() })
  if (gap !== undefined) throw new RetriableError(`the replication slot ${session.settings.slot} ${gap}`)
}

export function findGap(
  known: Position,
  slot: Pick<Slot, 'isLost' | 'lsn'> | undefined,
  server: Server
): string | undefined {
  if (slot === undefined) return 'does not exist any more'
  if (slot.isLost)
    return 'was invalidated by the server (for example because of max_slot_wal_keep_size, or a recovery conflict on a standby; since PostgreSQL 17, pg_replication_slots.invalidation_reason has the cause)'
  if (known.system !== server.system || known.lsn > server.lsn)
    return 'is on another server than the offset, or on a restored one'
  if (known.timeline !== undefined && known.timeline !== server.timeline) {
    const leftAt = server.history.get(known.timeline)
    if (leftAt === undefined || known.lsn > leftAt || (known.lsn === leftAt && known.changes > 0))
      return 'is on a promoted or restored server that lacks changes before the offset (see synchronized_standby_slots)'
  }
  return parseLsn(slot.lsn) > known.lsn ? `was created again or advanced to ${slot.lsn} by another program` : undefined
}

async function identify(session: Session): Promise<Server> {
  const [[level]] = await session.database.query('SHOW wal_level')
  if (session.serverVersion < 130_000) throw new Error('the source needs PostgreSQL 13 or later')
  if (level !== 'logical')
    throw new Error(`wal_level is ${level}: run ALTER SYSTEM SET wal_level = logical, and restart PostgreSQL`)
  return withReplication(session, async (database) => {
    const [[system, timeline, lsn]] = await database.query('IDENTIFY_SYSTEM')
    const [[, history] = []] = timeline === '1' ? [] : await database.query(`TIMELINE_HISTORY ${timeline}`)
    return {
      system: String(system),
      timeline: Number(timeline),
      lsn: parseLsn(String(lsn)),
      history: parseHistory(history ?? '')
    }
  })
}

export function parseHistory(text: string): Map<number, bigint> {
  return new Map(text.matchAll(/^(\d+)\s+(\w+\/\w+)/gm).map(([, timeline, lsn]) => [Number(timeline), parseLsn(lsn)]))
}

/** The server takes a moment to notice that a connection has closed. */
async function awaitInactiveSlot({ database, settings, world, signal }: Session): Promise<Slot | undefined> {
  for (let checks = 0; ; checks++) {
    const [slot] = await database.objects<Slot | undefined>(
      `SELECT plugin = 'pgoutput' AND database = current_database() AS "isOurs", wal_status = 'lost' AS "isLost", active_pid AS process,
         confirmed_flush_lsn AS lsn, to_jsonb(s) -> 'failover' AS "isFailover" FROM pg_replication_slots s WHERE slot_name = $1`,
      [settings.slot]
    )
    const name = `the replication slot ${settings.slot}`
    if (slot !== undefined && !slot.isOurs)
      throw new Error(`${name} belongs to another database or plug-in: set another slot.name`)
    if (slot === undefined || slot.process === null) return slot
    if (checks === RELEASE_CHECKS_MAX)
      throw new RetriableError(
        `${name} is in use by the server's process ${slot.process}: each connector needs its own slot.name`
      )
    await sleep(world, RELEASE_CHECK_MS, signal)
  }
}

async function createSlot(session: Session): Promise<string> {
  const { slot, isFailoverSlot } = session.settings
  const canFailOver = session.serverVersion >= 170_000
  if (isFailoverSlot && !canFailOver) session.warn('slot.failover has no effect before PostgreSQL 17')
  const options = isFailoverSlot && canFailOver ? "(SNAPSHOT 'nothing', FAILOVER true)" : 'NOEXPORT_SNAPSHOT'
  session.context.log(`creating the replication slot ${slot}; PostgreSQL waits for open transactions first`)
  const statement = `CREATE_REPLICATION_SLOT ${quoteName(slot)} LOGICAL pgoutput ${options}`
  const [[, lsn]] = await withReplication(session, (database) => database.query(statement))
  return String(lsn)
}

/**
 * For `slot.drop.on.stop`. The task's signal is aborted, and the server may need a moment to notice that the stream has
 * ended.
 */
export async function dropSlot(source: Omit<Source, 'storedLsn'>): Promise<void> {
  const { world, settings } = source
  const stopped = new AbortController()
  const timer = world.timers.schedule(DROP_MS, () => stopped.abort())
  try {
    const database = await connect({ ...source, signal: stopped.signal })
    const slots = 'FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()'
    try {
      while ((await database.query(`SELECT ${slots} AND active`, [settings.slot])).length > 0) {
        await sleep(world, RELEASE_CHECK_MS, stopped.signal)
        stopped.signal.throwIfAborted()
      }
      await database.query(`SELECT pg_drop_replication_slot(slot_name) ${slots}`, [settings.slot])
    } finally {
      await database.close()
    }
  } catch (error) {
    source.warn(`slot.drop.on.stop: the replication slot ${settings.slot} remains: ${(error as Error).message}`)
  } finally {
    timer.cancel()
  }
}
