// Stores the state of each target table in `odradek_generations`, in the target's schema, so that it changes in the
// same transaction as the table. A revision fences tasks that act on an outdated state.

import { hash } from 'node:crypto'
import { type GenerationState, RetriableError } from '@odradek/connect'
import { type Database, quoteName } from '../../database.ts'
import { inTransaction } from '../sink-tables.ts'
import type { Layout } from './layout.ts'

const STORE = 'odradek_generations'
const IS_USABLE = `(SELECT bool_and(has_table_privilege(c.oid, p)) FROM unnest('{SELECT,INSERT,UPDATE}'::text[]) p)
  AND has_schema_privilege(n.oid, 'USAGE')`

export interface TargetState {
  readonly generations: GenerationState
  readonly layout?: Layout | undefined
  /** Present while the staging table exists. */
  readonly stagedLayout?: Layout | undefined
  /** The visible generation has had no row yet, so the table still has the types and the key of an earlier one. */
  readonly awaitsFirstRow?: boolean | undefined
}

export interface Target {
  /** Quoted, as are `table` and `staging`. */
  readonly schema: string
  readonly table: string
  readonly staging: string
  readonly topic: string
  readonly connector: string
  /** 0 before the first save. */
  readonly revision: number
  readonly state: TargetState
}

type Identity = Pick<Target, 'table' | 'topic' | 'connector'>
type Stored = Omit<Target, 'schema' | 'staging'>

const selectFrom = (schema: string): string =>
  `SELECT target AS "table", topic, connector, revision, state FROM ${schema}.${STORE}`

function toTarget(schema: string, stored: Stored): Target {
  const digest = hash('sha256', `${stored.table} ${stored.topic}`).slice(0, 16)
  return { ...stored, schema, staging: `${schema}.${quoteName(`odradek_staging_${digest}`)}` }
}

/**
 * Also returns the other topics that have written to the table. Undefined if the role cannot store state, or if the
 * store is missing and `canCreate` is false.
 */
export async function loadTarget(
  database: Database,
  identity: Identity,
  { canCreate }: { canCreate: boolean }
): Promise<{ target: Target; others: readonly Stored[] } | undefined> {
  const [found] = await database.objects<{ schema: string; hasStore: boolean }>(
    `SELECT quote_ident(nspname) AS schema, c.oid IS NOT NULL AS "hasStore"
     FROM parse_ident($1) parts, pg_namespace n LEFT JOIN pg_class c ON relnamespace = n.oid AND relname = '${STORE}'
     WHERE has_schema_privilege(n.oid, 'CREATE') AND (c.oid IS NULL OR ${IS_USABLE}) AND coalesce(
       n.oid = (SELECT relnamespace FROM pg_class WHERE oid = to_regclass($1)),
       nspname = coalesce(parts[cardinality(parts) - 1], current_schema()))`,
    [identity.table]
  )
  if (found === undefined || !(found.hasStore || canCreate)) return undefined

  const { schema, hasStore } = found
  if (!hasStore) await createStore(database, schema)
  const rows = await database.objects<Stored>(`${selectFrom(schema)} WHERE target = $1`, [identity.table])
  const own = rows.find(({ topic }) => topic === identity.topic)
  const target = toTarget(schema, { revision: 0, state: { generations: {} }, ...own, ...identity })
  return { target, others: rows.filter((row) => row !== own) }
}

/** The connector's targets that have a staged generation, in all schemas. */
export async function findStagedTargets(database: Database, connector: string): Promise<Target[]> {
  const stores = await database.objects<{ schema: string }>(
    `SELECT quote_ident(nspname) AS schema FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE relname = '${STORE}' AND ${IS_USABLE}`
  )
  const targets: Target[] = []
  for (const { schema } of stores) {
    const query = `${selectFrom(schema)} WHERE connector = $1 AND state -> 'generations' ? 'staged'`
    for (const stored of await database.objects<Stored>(query, [connector])) targets.push(toTarget(schema, stored))
  }
  return targets
}

/** Runs `change` and stores the state that it returns, in one transaction that excludes other writers. */
export function updateTarget(database: Database, target: Target, change: () => Promise<TargetState>): Promise<Target> {
  const { schema, table, topic, connector, revision } = target
  return inTransaction(database, async () => {
    const claimed = await database.query(
      `INSERT INTO ${schema}.${STORE} AS stored VALUES ($1, $2, $3, $4::bigint + 1, '{}') ON CONFLICT (target, topic)
       DO UPDATE SET connector = $3, revision = EXCLUDED.revision WHERE stored.revision = $4 RETURNING 1`,
      [table, topic, connector, String(revision)]
    )
    if (claimed.length === 0) throw outdated(target)

    const state = await change()
    const update = `UPDATE ${schema}.${STORE} SET state = $3 WHERE target = $1 AND topic = $2`
    await database.query(update, [table, topic, JSON.stringify(state)])
    return { ...target, revision: revision + 1, state }
  })
}

/** Keeps the state unchanged until the current transaction ends. */
export async function holdTarget(database: Database, target: Target): Promise<void> {
  const { schema, table, topic, revision } = target
  const query = `SELECT revision FROM ${schema}.${STORE} WHERE target = $1 AND topic = $2 FOR SHARE`
  const [row] = await database.query(query, [table, topic])
  if (Number(row?.[0] ?? 0) !== revision) throw outdated(target)
}

const outdated = ({ table }: Target): Error => new RetriableError(`another task has changed the table ${table}`)

function createStore(database: Database, schema: string): Promise<void> {
  return inTransaction(database, async () => {
    await database.query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [`odradek ${schema}.${STORE}`])
    await database.query(`CREATE TABLE IF NOT EXISTS ${schema}.${STORE} (
      target text, topic text, connector text NOT NULL, revision bigint NOT NULL, state jsonb NOT NULL,
      PRIMARY KEY (target, topic))`)
  })
}
