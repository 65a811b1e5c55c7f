// A model-based test of change data capture while an administrator changes the database: with the source running,
// between two of its catalog polls, and stopped. The model is the source table, and the cost that each action may have.
//
// After each step, the target equals the source row by row. Only where the catalog is ambiguous, or the settings forbid
// snapshots, may a warning take the place of that, and the test then follows its advice. A snapshot or a warning that no
// action justifies is a failure too. `SEEDS=1-100` runs more seeds. A failed seed prints its setup and statements.
import assert from 'node:assert/strict'
import { after, type TestContext } from 'node:test'
import { parseSeeds } from '@odradek/testkit'
import { startKafka } from 'odradek'
import { MANAGED, postgresTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { Dice } from '../../../iceberg/test/integration/model/dice.ts'
import { type Action, BYPASSES, MAINTENANCE, WRITES } from './administration/actions.ts'
import { type Activity, Pipeline, SourceFailure } from './administration/pipeline.ts'
import { PUBLICATION, Shop } from './administration/shop.ts'

const TIMINGS = ['running', 'between polls', 'stopped'] as const
const GONE_TABLE = /keeps its rows and gets no more changes/
/** The seeds of each setup in `MANAGED`. Together they take every action that seeds 1 to 8 take on all the setups. */
const MANAGED_SEEDS = [
  [1, 3, 5, 8],
  [1, 2, 4, 8],
  [1, 3, 4, 5],
  [3, 4, 5, 6]
]

const broker = await startKafka({
  config: {
    'group.initial.rebalance.delay.ms': 0,
    'group.consumer.heartbeat.interval.ms': 100,
    'group.consumer.min.heartbeat.interval.ms': 100
  }
})
after(() => broker.close())

interface Parts {
  readonly shop: Shop
  readonly database: TestDatabase
  readonly target: TestDatabase
  readonly pipeline: Pipeline
  readonly log: string[]
}

async function readRows(
  database: TestDatabase,
  { from, omitted }: { from: string; omitted: string }
): Promise<string[]> {
  return await database.sql(`SELECT to_jsonb(t) - '${omitted}' FROM (SELECT * FROM ${from}) t ORDER BY id`)
}

/** By table, the rows that only the source has (-) and those that only the target has (+). */
async function findDifferences({ shop, database, target }: Parts): Promise<Map<string, string[]>> {
  const differences = new Map<string, string[]>()
  const omitted = shop.label === 'unpublished' ? 'label' : ''
  for (const table of shop.currentTables) {
    const filter = (table === 'orders' && shop.rowFilter) || 'true'
    const expected = await readRows(database, { from: `app.${table} WHERE ${filter}`, omitted })
    const [exists] = await target.sql(`SELECT to_regclass('${table}') IS NOT NULL`)
    const found = exists === 't' ? await readRows(target, { from: table, omitted }) : []
    const rows = [
      ...expected.filter((row) => !found.includes(row)).map((row) => `- ${row.slice(0, 150)}`),
      ...found.filter((row) => !expected.includes(row)).map((row) => `+ ${row.slice(0, 150)}`)
    ]
    if (rows.length > 0) differences.set(table, rows)
  }
  return differences
}

async function assertEqual(parts: Parts, message: string): Promise<void> {
  const differences = await findDifferences(parts)
  const lines = [...differences].flatMap(([table, rows]) => [`${table}: ${rows.length} rows`, ...rows.slice(0, 6)])
  assert.ok(differences.size === 0, [message, ...lines].join('\n'))
}

/** The source repeats these at each startup, for as long as their cause lasts. */
function isStandingWarning(shop: Shop, text: string): boolean {
  if (shop.label === 'unpublished' && /column "label"/.test(text)) return true
  const range = /has no changes of the table app.orders_(\d)/.exec(text)?.[1]
  return shop.partitions.get(Number(range)) === 'detached'
}

/** Returns what the connectors have done since the last call. */
async function settle({ shop, pipeline, log }: Parts): Promise<Activity> {
  await pipeline.poll()
  await pipeline.drain()
  const activity = pipeline.takeActivity()
  const warnings = activity.warnings.filter((text) => !isStandingWarning(shop, text))
  log.push(
    ...warnings.map((text) => `  -> WARN ${text}`),
    ...activity.snapshots.map((table) => `  -> snapshot of ${table}`)
  )
  return { ...activity, warnings }
}

const affects = (action: Action, table: string): boolean =>
  action.affects === 'all' || (action.affects === 'customers') === (table === 'customers')

const looksRewritten = (actions: readonly Action[]): boolean =>
  actions.some(({ trace }) => trace === 'column') && actions.some(({ trace }) => trace === 'file')

function checkCosts(shop: Shop, actions: readonly Action[], activity: Activity, hasFailed: boolean): void {
  const { snapshots, repeatedRows, warnings } = activity
  const justifies = (action: Action): number => action.snapshots?.(shop) ?? 0
  for (const table of shop.allTables) {
    const causes = actions.filter((action) => affects(action, table))
    const snapshotsMax = causes.reduce((sum, action) => sum + justifies(action), Number(looksRewritten(causes)))
    const count = snapshots.filter((name) => name === table).length
    assert.ok(
      count <= snapshotsMax,
      `needless snapshot: ${table} had ${count}, and at most ${snapshotsMax} are justified`
    )
    if (snapshotsMax > 0) continue

    const repeated = repeatedRows.filter((name) => name === table).length
    const repeatedMax = causes.filter(({ isInPlace }) => isInPlace).length
    assert.ok(repeated <= repeatedMax, `needless snapshot: ${repeated} rows of ${table} were published again`)
  }

  // A bypass that the source repairs needs no warning, except that a poll may find a table gone.
  const hasBypass = looksRewritten(actions) || actions.some((action) => justifies(action) > 0)
  const isInDoubt = hasFailed || actions.some(({ isAmbiguous }) => isAmbiguous)
  const mayWarn = isInDoubt || (hasBypass && shop.unloggedChanges === 'warn')
  const needless = warnings.filter((text) => !mayWarn && !(hasBypass && GONE_TABLE.test(text)))
  assert.ok(needless.length === 0, `needless warning: ${needless[0]}`)
}

/** Half of the steps only write and maintain, so that no other action can justify their snapshots. */
function* chooseActions(shop: Shop): Generator<Action> {
  const { dice } = shop
  const possible = (actions: readonly Action[]): Action[] => actions.filter(({ needs }) => needs?.(shop) ?? true)
  if (dice.oneIn(2)) {
    for (let left = 2 + dice.below(4); left > 0; left--) yield dice.pick(possible(dice.pick([WRITES, MAINTENANCE])))
    return
  }
  if (dice.oneIn(2)) yield dice.pick(possible(WRITES))
  yield dice.pick(dice.pick(BYPASSES.map(possible).filter((actions) => actions.length > 0)))
  if (dice.oneIn(2)) yield dice.pick(possible(dice.pick([WRITES, MAINTENANCE])))
}

async function act({ shop, database, pipeline, log }: Parts): Promise<Action[]> {
  const timing = shop.dice.pick(TIMINGS)
  const actions: Action[] = []
  log.push(`${timing}:`)
  if (timing === 'stopped') await pipeline.stopSource()
  for (const action of chooseActions(shop)) {
    actions.push(action)
    const statements = action.statements(shop)
    const isAtomic = statements.length > 1 && shop.dice.oneIn(4)
    log.push(`  -- ${action.name}`)
    for (const statement of isAtomic ? [statements.join('; ')] : statements) {
      log.push(`  ${statement.replace(/\s+/g, ' ')}`)
      await database.sql(statement)
      if (timing === 'stopped') continue
      // A failed task stays failed until the end of the step.
      await (timing === 'running' ? pipeline.poll() : pipeline.catchUp()).catch(toSourceFailure)
    }
  }
  if (timing === 'stopped') await pipeline.resumeSource()
  return actions
}

function toSourceFailure(error: unknown): SourceFailure {
  if (error instanceof SourceFailure) return error
  throw error
}

/** Restarts the task, and follows the advice of its error if it fails again. */
async function recover({ database, pipeline, log }: Parts): Promise<void> {
  await pipeline.restartSource()
  const failure = await pipeline.poll().catch(toSourceFailure)
  if (failure === undefined) return

  log.push(`  -> FAILED again: ${failure.message}`)
  const advice = /run (SELECT \S+), and restart the source with snapshot.mode=when_needed/.exec(failure.message)
  await database.slotHas('NOT active')
  await database.sql(advice?.[1] ?? assert.fail('the failure has no advice'))
  await pipeline.allowNewSlot()
  await pipeline.restartSource()
}

async function step(parts: Parts): Promise<Activity> {
  const { shop, pipeline, log } = parts
  const actions = await act(parts)
  const failure = await pipeline.poll().catch(toSourceFailure)
  if (failure !== undefined) {
    log.push(`  -> FAILED ${failure.message}`)
    assert.ok(
      actions.some(({ removesPublication }) => removesPublication) ||
        /does not publish|is not captured/.test(failure.message),
      `needless failure: ${failure.message}`
    )
    await recover(parts)
  }

  const activity = await settle(parts)
  checkCosts(shop, actions, activity, failure !== undefined)
  const differences = await findDifferences(parts)
  if (differences.size === 0) return activity

  const mayDiffer = shop.unloggedChanges === 'warn' || actions.some(({ isAmbiguous }) => isAmbiguous)
  const isMentioned = (table: string): boolean =>
    activity.warnings.some((text) => text.includes(`app.${table}`) || text.includes(`the publication ${PUBLICATION}`))
  const isReported = failure !== undefined || differences.keys().every(isMentioned)
  if (!mayDiffer || !isReported) await assertEqual(parts, `the target differs${isReported ? '' : ' without a warning'}`)

  log.push(`odradek resnapshot ${[...differences.keys()]}`)
  await pipeline.resnapshot([...differences.keys()])
  await settle(parts)
  await assertEqual(parts, 'the target differs after a requested snapshot')
  return activity
}

async function runSeed(
  template: TestDatabase,
  { seed, steps }: { seed: number; steps: number },
  log: string[]
): Promise<Activity[]> {
  const { server, access } = template
  await using stack = new AsyncDisposableStack()
  const create = async (name: string): Promise<TestDatabase> => {
    await template.sql(`CREATE DATABASE ${name}`)
    const created = stack.use(new TestDatabase(server, name))
    await created.useRoles()
    created.access.sinkPort = access.sinkPort
    return created
  }
  const database = await create(`${template.name}_${seed}`)
  const target = await create(`${template.name}_${seed}_target`)
  stack.defer(async () => {
    const slot = `FROM pg_replication_slots WHERE slot_name = '${database.name}'`
    await database.shows(`SELECT 1 ${slot} AND active`, [])
    await database.sql(`SELECT pg_drop_replication_slot(slot_name) ${slot}`)
  })

  const version = Math.floor(Number(await database.sql('SHOW server_version_num')) / 10_000)
  const dice = new Dice(`administration ${seed} ${access.sinkPort === server.port ? 'direct' : 'pooled'}`)
  const shop = new Shop(dice, { version, folder: server.folder })
  const { format, unloggedChanges, scope, layout, isViaRoot, label } = shop
  log.push(JSON.stringify({ version, format, unloggedChanges, scope, layout, isViaRoot, label }))
  for (const statement of shop.create()) await database.sql(statement)

  const pipeline = stack.use(new Pipeline(shop, database))
  const parts = { shop, database, target, pipeline, log }
  await pipeline.start(broker.bootstrapServers, target)
  assert.deepEqual((await settle(parts)).warnings, [], 'needless warning at the first start')
  await assertEqual(parts, 'the first snapshot differs')

  const activities: Activity[] = []
  for (let i = 0; i < steps; i++) activities.push(await step(parts))
  return activities
}

function runSeeds({
  seeds,
  steps
}: {
  seeds: readonly number[]
  steps: number
}): (database: TestDatabase, context: TestContext) => Promise<void> {
  return async (database, context) => {
    const failed: number[] = []
    const activities: Activity[] = []
    for (const seed of parseSeeds(process.env.SEEDS) ?? seeds) {
      const log: string[] = []
      try {
        activities.push(...(await runSeed(database, { seed, steps }, log)))
      } catch (error) {
        failed.push(seed)
        console.log(`${log.join('\n')}\nseed ${seed} failed: ${error instanceof Error ? error.stack : error}\n`)
      }
    }
    const total = (kind: 'snapshots' | 'warnings'): number => activities.flatMap((activity) => activity[kind]).length
    context.diagnostic(`${activities.length} steps, ${total('snapshots')} snapshots, ${total('warnings')} warnings`)
    assert.deepEqual(failed, [], `SEEDS=${failed} repeats the failures`)
  }
}

postgresTest('the target follows one history of an administrator', runSeeds({ seeds: [1], steps: 6 }), [
  { isRestricted: true }
])
for (const [index, setup] of MANAGED.entries()) {
  const run = runSeeds({ seeds: MANAGED_SEEDS[index], steps: 12 })
  postgresTest('the target follows random DDL, maintenance and writes', run, [setup])
}
