// Runs the program of docs/queues/outbox.md as printed.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSchemaSql } from '../../packages/libraries/outbox/src/schema.ts'
import { parseSteps, saveFiles } from '../house/transcript.ts'
import { PASSWORD, postgresTest, soon } from '../support/postgres/server.ts'
import { cached, hashOf, repositoryRoot, run, toolchain } from '../support/toolchains.ts'
import { startService } from './support.ts'

const DRIZZLE_KIT = ['drizzle-kit@0.31.4', 'drizzle-orm@0.45.4', 'pg@8.23.1']

postgresTest("drizzle-kit push keeps the tables in the guide's schema", async (db, t) => {
  const install = (cwd: string) =>
    void run('npm', ['install', '--prefix', cwd, '--ignore-scripts', '--no-audit', '--no-fund', ...DRIZZLE_KIT])
  const tools = toolchain(t, 'drizzle-kit', () => cached(`drizzle-kit-${hashOf(DRIZZLE_KIT.join())}`, install))
  if (tools === undefined) return

  using folder = mkdtempDisposableSync(join(tools, 'application-'))
  const tables =
    "import { pgTable, text } from 'drizzle-orm/pg-core'\nexport const orders = pgTable('orders', { id: text() })"
  writeFileSync(join(folder.path, 'tables.ts'), tables)
  await db.sql(`${createSchemaSql('odradek')} CREATE TABLE orders (id text); CREATE TABLE unknown (id text)`)
  const url = `postgres://postgres:${encodeURIComponent(PASSWORD)}@127.0.0.1:${db.server.port}/${db.name}`
  const push = ['push', '--force', '--dialect=postgresql', '--schema=tables.ts', `--url=${url}`]
  run(process.execPath, [join(tools, 'node_modules/drizzle-kit/bin.cjs'), ...push], { cwd: folder.path })

  const left = await db.sql("SELECT tablename FROM pg_tables WHERE schemaname IN ('public', 'odradek') ORDER BY 1")
  assert.deepEqual(left, ['odradek_inbox', 'odradek_outbox', 'odradek_relay', 'orders'])
})

postgresTest(
  "the guide's saga confirms one order, cancels the other, and refunds a late payment",
  async (db, t) => {
    const guide = readFileSync(join(repositoryRoot, 'docs/queues/outbox.md'), 'utf8')
    const [{ line, shown }] = parseSteps(guide)
    const { stack, broker, kafka } = await startService(db, t)
    await db.sql('DROP TABLE odradek_outbox, odradek_inbox, odradek_relay; DROP SEQUENCE odradek_batches')
    const cwd = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-guide-'))).path
    symlinkSync(join(repositoryRoot, 'node_modules'), join(cwd, 'node_modules'))
    saveFiles(guide, cwd)

    const DATABASE_URL = `postgres://postgres:${encodeURIComponent(PASSWORD)}@127.0.0.1:${db.access.sinkPort}/${db.name}`
    const env = { BROKERS: broker.bootstrapServers, DATABASE_URL }
    const child = spawn(process.execPath, line.split(' ').slice(1), { cwd, env })
    stack.defer(() => void child.kill('SIGKILL'))
    const closed = once(child, 'close')
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    await soon(() => assert.match(output, shown))

    const [key] = await db.sql('SELECT id FROM orders WHERE cents = 9900')
    await kafka.producer().send('orders-paid', { key, value: '{"cents":9900}' })
    await soon(() => assert.match(output, /9900 cents is closed, so we refund your payment/))
    await db.shows('SELECT cents, state FROM orders ORDER BY 1', ['4500|paid', '9900|cancelled'])

    child.kill('SIGTERM')
    assert.deepEqual(await closed, [0, null], output)
    assert.equal(output.trim().split('\n').length, 3, output)
  },
  [{}, { isPooled: true }]
)
