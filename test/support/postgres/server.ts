// The tests of one file share a PostgreSQL server of each version, and each test gets a new database.
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { freePort } from '../brokers.ts'
import { pgBouncerProgram } from '../programs.ts'
import { findRunCopy, saveRunCopy } from '../shared-build.ts'
import { hashOf, type PostgresVersion, pinnedPostgresPrograms, postgresPrograms, toolchain } from '../toolchains.ts'
import { Server, TestDatabase } from './instance.ts'
import { Pooler } from './pooler.ts'

export { PASSWORD, soon, TestDatabase } from './instance.ts'

export interface Setup {
  /** The default is the system's server, which is the only one in the gate. */
  readonly version?: PostgresVersion
  /** The sink connects through PgBouncer, which discards the state of the session after each transaction. */
  readonly isPooled?: boolean
  /** The connectors use the roles of `TestDatabase.useRoles`, instead of the superuser. */
  readonly isRestricted?: boolean
}

type Run = (database: TestDatabase, context: TestContext) => Promise<void>

/** Databases that someone else runs: the oldest and the latest version, directly and behind a pooler. */
export const MANAGED: readonly Setup[] = ([13, 18] as const).flatMap((version) =>
  [false, true].map((isPooled) => ({ version, isPooled, isRestricted: true }))
)

const shared = new AsyncDisposableStack()
const servers = new Map<string, Server>()
const poolers = new Map<Server, Pooler>()
let databases = 0
let managedTests = 0

after(() => shared.disposeAsync())

/** Returns the folder of the server's programs, or skips the test. */
export function findPostgres(context: TestContext, version?: PostgresVersion): string | undefined {
  if (version === undefined) return toolchain(context, 'PostgreSQL', postgresPrograms)
  return toolchain(context, `PostgreSQL ${version} from micromamba`, () => pinnedPostgresPrograms(version))
}

/** Returns the program, or skips the test. */
export const findPgBouncer = (context: TestContext): string | undefined =>
  toolchain(context, 'PgBouncer', pgBouncerProgram)

/** The files of one run copy the first one's new data directory, which takes an eighth of the time of `initdb`. */
function createServer(programs: string, port: number): Server {
  const name = `postgres-${hashOf(programs)}`
  const template = findRunCopy(name)
  const server = new Server(programs, port, template)
  if (template === undefined) saveRunCopy(name, join(server.folder, 'data'))
  return server
}

async function sharedServer(programs: string): Promise<Server> {
  let server = servers.get(programs)
  if (server === undefined) {
    server = shared.use(createServer(programs, await freePort()))
    servers.set(programs, server)
    await server.start()
  }
  return server
}

async function sharedPooler(program: string, server: Server): Promise<Pooler> {
  let pooler = poolers.get(server)
  if (pooler === undefined) {
    pooler = shared.use(new Pooler(program, await freePort(), server))
    poolers.set(server, pooler)
    await pooler.start('server_reset_query_always=1')
  }
  return pooler
}

/** Defines one test for each setup. */
export function postgresTest(name: string, run: Run, setups: readonly Setup[] = [{}]): void {
  for (const { version, isPooled, isRestricted } of setups) {
    const labels = [version && `PostgreSQL ${version}`, isPooled && 'PgBouncer', isRestricted && 'restricted roles']
    const suffix = labels.filter(Boolean).join(', ')
    test(suffix === '' ? name : `${name} (${suffix})`, async (context) => {
      const programs = findPostgres(context, version)
      const poolerProgram = isPooled ? findPgBouncer(context) : undefined
      if (programs === undefined || (isPooled && poolerProgram === undefined)) return

      const server = await sharedServer(programs)
      await using admin = new TestDatabase(server, 'postgres')
      await using database = new TestDatabase(server, `test${++databases}`)
      await admin.sql(`CREATE DATABASE ${database.name}`)
      if (isRestricted) await database.useRoles()
      if (poolerProgram !== undefined) database.access.sinkPort = (await sharedPooler(poolerProgram, server)).port
      await run(database, context)
    })
  }
}

/** Each test runs on both versions, once directly and once behind the pooler. Successive tests swap the two. */
export function managedTest(name: string, run: Run): void {
  const isOldestPooled = ++managedTests % 2 === 0
  const setups = MANAGED.filter(
    ({ version, isPooled }) => isPooled === (version === 13 ? isOldestPooled : !isOldestPooled)
  )
  postgresTest(name, run, setups)
}

/** Starts its own primary and standby. A commit returns when the standby shows it. */
export function standbyTest(
  name: string,
  run: (databases: { primary: TestDatabase; standby: TestDatabase }, context: TestContext) => Promise<void>
): void {
  test(name, async (context) => {
    const programs = findPostgres(context, 18)
    if (programs === undefined) return
    await using stack = new AsyncDisposableStack()
    const start = async (settings: string[], upstream?: Server): Promise<TestDatabase> => {
      const started = stack.use(new Server(programs, await freePort(), upstream))
      await started.start(...settings)
      return stack.use(new TestDatabase(started, 'postgres'))
    }
    const primary = await start(['synchronous_standby_names=walreceiver', 'synchronous_commit=remote_apply'])
    const standby = await start(['hot_standby_feedback=on'], primary.server)

    // A new slot on the standby waits for this record, which the primary itself writes at most every 15 s.
    const ticker = stack.use(new TestDatabase(primary.server, 'postgres'))
    let ticks: Promise<unknown> = Promise.resolve()
    const timer = setInterval(() => {
      ticks = ticks.then(() => ticker.sql('SELECT pg_log_standby_snapshot()'))
    }, 200)
    stack.defer(async () => {
      clearInterval(timer)
      await ticks
    })
    await run({ primary, standby }, context)
  })
}
