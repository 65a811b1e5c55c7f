// The tests of one file share a PostgreSQL server, and each test gets a new database.
import { rmSync } from 'node:fs'
import { after, type TestContext, test } from 'node:test'
import { freePort } from '../../interop/support/brokers.ts'
import { postgresPrograms, recentPostgresPrograms, toolchain } from '../../interop/support/toolchains.ts'
import { Server, TestDatabase } from './instance.ts'

export { PASSWORD, soon, TestDatabase } from './instance.ts'

let server: Server | undefined
let databases = 0

after(async () => {
  await server?.stop('SIGQUIT')
  if (server !== undefined) rmSync(server.folder, { recursive: true, force: true })
})

export function postgresTest(name: string, run: (database: TestDatabase, context: TestContext) => Promise<void>): void {
  test(name, async (context) => {
    const programs = toolchain(context, 'PostgreSQL', postgresPrograms)
    if (programs === undefined) return
    if (server === undefined) {
      server = new Server(programs, await freePort())
      await server.start()
    }
    await using admin = new TestDatabase(server, 'postgres')
    await using database = new TestDatabase(server, `test${++databases}`)
    await admin.sql(`CREATE DATABASE ${database.name}`)
    await run(database, context)
  })
}

/** Starts its own primary and standby. A commit returns when the standby shows it. */
export function standbyTest(
  name: string,
  run: (databases: { primary: TestDatabase; standby: TestDatabase }, context: TestContext) => Promise<void>
): void {
  test(name, async (context) => {
    const programs = toolchain(context, 'PostgreSQL 18 from micromamba', recentPostgresPrograms)
    if (programs === undefined) return
    await using stack = new AsyncDisposableStack()
    const start = async (settings: string[], upstream?: Server): Promise<TestDatabase> => {
      const started = new Server(programs, await freePort(), upstream)
      stack.defer(() => started.stop('SIGQUIT').then(() => rmSync(started.folder, { recursive: true })))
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
