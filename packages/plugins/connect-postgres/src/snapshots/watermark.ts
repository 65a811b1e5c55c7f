// Relates what a query has seen to the stream, without writing to any table.

import { parseLsn } from '../position.ts'
import type { Session } from '../session.ts'

/**
 * Every transaction that an earlier query saw has its commit before the returned position. The stream only reaches
 * flushed WAL, and an open transaction can leave its tail unflushed. Taking a transaction id has it flushed.
 */
export async function readWatermark({ database }: Session): Promise<bigint> {
  const [[lsn]] = await database.query(
    `SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END AS watermark,
       CASE WHEN pg_is_in_recovery() THEN NULL WHEN pg_current_wal_flush_lsn() < pg_current_wal_insert_lsn() THEN pg_current_xact_id() END`
  )
  return parseLsn(String(lsn))
}

/**
 * Takes the text of pg_current_snapshot(). The result takes the 32-bit id of a transaction that the stream delivered
 * before that snapshot. It is wrong for later ones, because the text omits the running transactions on a standby.
 */
export function parseVisibility(snapshot: string): (transactionId: number) => boolean {
  const [, xmax, ...running] = (snapshot.match(/\d+/g) ?? []).map((id) => Number(BigInt.asUintN(32, BigInt(id))))
  const hidden = new Set(running)
  return (id) => ((id - xmax) | 0) < 0 && !hidden.has(id)
}
