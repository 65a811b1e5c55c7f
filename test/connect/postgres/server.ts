// The tests of one file share a PostgreSQL server, and each test gets a new database.
import { rmSync } from 'node:fs'
import { after, type TestContext, test } from 'node:test'
import { freePort } from '../../interop/support/brokers.ts'
import { postgresPrograms, toolchain } from '../../interop/support/toolchains.ts'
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
