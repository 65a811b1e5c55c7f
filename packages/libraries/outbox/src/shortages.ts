// Checks that a full disk or a lack of connections is over, before a message that has met it runs its handler again.
//
// Such an error does not show whether the handler has caused it. A shortage that lasts while the handler does not run is
// an outage. One that returns whenever the handler runs counts against its message.
import type { World } from '@odradek/world'
import type { Session } from './connection.ts'
import { isLostConnection, type Shortage } from './outages.ts'
import { queryNewConnection, type WatchedPool } from './silence.ts'
import type { Tables } from './tables.ts'

/**
 * Writes a temporary file, and 1 MB that cannot be compressed. Neither suffices alone: the table may have unused pages,
 * and a hosted database may limit only its tables. No reader has the empty name.
 */
const USE_DISK = `SAVEPOINT odradek_disk; SET LOCAL work_mem = '64kB';
  INSERT INTO odradek_inbox (reader, id, result)
  SELECT '', gen_random_uuid(), string_agg(sha256(int4send(n)), '') FROM generate_series(1, 32768) n`
const UNDO = 'ROLLBACK TO SAVEPOINT odradek_disk; RELEASE SAVEPOINT odradek_disk'

interface Place {
  readonly pool: WatchedPool<unknown>
  readonly world: World
  readonly tables: Tables
  readonly session: Session
}

/** Rejects while the shortage lasts. Other errors, such as that of `temp_file_limit`, must not make a message wait. */
export async function requireSupply(shortage: Shortage, { pool, world, tables, session }: Place): Promise<void> {
  const checking =
    shortage === 'disk'
      ? session.client.query(tables.qualify(USE_DISK), [])
      : queryNewConnection(pool, world, 'SELECT 1', [])
  try {
    await checking
  } catch (error) {
    if (isLostConnection(error)) throw error
  }
  if (shortage === 'disk') await session.client.query(UNDO, [])
}
