// Runs the real drizzle-kit and Prisma beside the tables that `store.schema` creates without an option.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { schema } from '@odradek/outbox'
import { PASSWORD, postgresTest, type TestDatabase } from '../support/postgres/server.ts'
import { cached, hashOf, run, toolchain } from '../support/toolchains.ts'

/** docs/queues/postgres-store.md names these versions. */
const PACKAGES = ['drizzle-kit@0.31.11', 'drizzle-orm@0.45.4', 'prisma@8.0.2', 'pg@8.23.1']
/** Prisma's command sends telemetry and looks for updates by default. */
const env = { DO_NOT_TRACK: '1', PRISMA_DISABLE_TELEMETRY: '1', CHECKPOINT_DISABLE: '1', NO_UPDATE_NOTIFIER: '1' }
const TABLES = `SELECT schemaname || '.' || tablename FROM pg_tables WHERE schemaname IN ('public', 'odradek') ORDER BY 1`
const KEPT = ['odradek.odradek_inbox', 'odradek.odradek_outbox', 'odradek.odradek_relay', 'public.orders']
const CONTRACT = `// use prisma-8
capabilities {
  +postgres18
  +postgresDriver
}
model Order {
  id String @id
  @@map("orders")
}
`

function createProject(context: TestContext, files: Record<string, string>) {
  const install = (cwd: string) =>
    void run('npm', ['install', '--prefix', cwd, '--ignore-scripts', '--no-audit', '--no-fund', ...PACKAGES])
  const tools = toolchain(context, 'drizzle-kit and Prisma', () =>
    cached(`migration-tools-${hashOf(PACKAGES.join())}`, install)
  )
  if (tools === undefined) return undefined

  const cwd = mkdtempSync(join(tools, 'application-'))
  context.after(() => rmSync(cwd, { recursive: true }))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  return (program: string, ...args: string[]) => run(join(tools, 'node_modules/.bin', program), args, { cwd, env })
}

const toUrl = ({ server, name }: TestDatabase): string =>
  `postgres://postgres:${encodeURIComponent(PASSWORD)}@127.0.0.1:${server.port}/${name}`

postgresTest('drizzle-kit push drops an unknown table in public, and keeps ours', async (database, context) => {
  const execute = createProject(context, {
    'tables.ts':
      "import { pgTable, text } from 'drizzle-orm/pg-core'\nexport const orders = pgTable('orders', { id: text() })"
  })
  if (execute === undefined) return

  await database.sql(`${schema} CREATE TABLE orders (id text); CREATE TABLE unknown (id text)`)
  execute('drizzle-kit', 'push', '--force', '--dialect=postgresql', '--schema=tables.ts', `--url=${toUrl(database)}`)
  assert.deepEqual(await database.sql(TABLES), KEPT)
})

for (const command of ['update', 'migrate']) {
  postgresTest(
    `prisma db ${command} keeps our tables, and verify finds no drift`,
    async (database, context) => {
      const execute = createProject(context, {
        'package.json': '{ "type": "module" }',
        'contract.prisma': CONTRACT,
        'prisma.config.ts': `import { definePrismaConfig } from 'prisma/config'
        import { defineConfig } from '@prisma/orm-postgres/config'
        export default definePrismaConfig({
          orm: defineConfig({ contract: './contract.prisma', db: { connection: '${toUrl(database)}' } })
        })`
      })
      if (execute === undefined) return

      await database.sql(schema)
      execute('prisma', 'contract', 'emit')
      if (command === 'migrate') execute('prisma', 'migration', 'plan', '--name', 'orders')
      execute('prisma', 'db', command)
      assert.deepEqual(await database.sql(TABLES), KEPT)
      execute('prisma', 'db', 'verify', '--strict')

      if (command === 'migrate') return
      await database.sql('CREATE TABLE unknown (id text); INSERT INTO unknown VALUES (1)')
      assert.throws(() => execute('prisma', 'db', 'update'), /unknown/)
    },
    [{ version: 18 }]
  )
}
