// Runs the program of docs/queues/outbox.md as printed.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseSteps, saveFiles } from '../house/transcript.ts'
import { PASSWORD, postgresTest, soon } from '../support/postgres/server.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { startService } from './support.ts'

postgresTest(
  "the guide's saga confirms one order, cancels the other, and refunds a late payment",
  async (db, t) => {
    const guide = readFileSync(join(repositoryRoot, 'docs/queues/outbox.md'), 'utf8')
    const [{ line, shown }] = parseSteps(guide)
    const { stack, broker, kafka } = await startService(db, t)
    await db.sql('DROP SCHEMA odradek CASCADE; DROP DOMAIN odradek_relay')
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
