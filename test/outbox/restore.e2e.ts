// Follows "After a restore or a failover" of docs/queues/outbox-failures.md.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { freePort } from '../support/brokers.ts'
import { Server, TestDatabase } from '../support/postgres/instance.ts'
import { findPostgres, soon } from '../support/postgres/server.ts'
import { repositoryRoot } from '../support/toolchains.ts'
import { inTransaction, startService } from './support.ts'

for (const event of ['restore', 'failover']) {
  test(`a ${event} is reported until the procedure is complete, and a crash is not`, async (context) => {
    const programs = findPostgres(context)
    if (programs === undefined) return
    await using servers = new AsyncDisposableStack()
    const primary = servers.use(new Server(programs, await freePort()))
    await primary.start()
    const database = servers.use(new TestDatabase(primary, 'postgres'))
    const { stack, broker, kafka, pool, store, startRelay, drained } = await startService(database, context)
    servers.use(stack)
    await database.sql('CREATE TABLE ledger (note text)')
    await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
    const startTime = new Date(Date.now() - 1000).toISOString()
    const findReport = () => kafka.health().waiting?.find(({ kind }) => kind === 'restored database')
    const send = (value: string) => inTransaction(pool, (tx) => store.send(tx, 'orders', { value })).then(drained)
    const hasBooked = (...notes: string[]) => database.shows('SELECT note FROM ledger ORDER BY 1', notes)
    const startConsumer = () => {
      const consumer = kafka.consumer({ groupId: 'ledger' })
      const book = store.once('ledger', ({ value }, { tx }) => tx.query('INSERT INTO ledger VALUES ($1)', [`${value}`]))
      const running = consumer.run('orders', book as never)
      return () => consumer.close().then(() => running)
    }

    let stopRelay = startRelay()
    let stopConsumer = startConsumer()
    await send('a')
    await primary.stop('SIGQUIT')
    await primary.start()
    await send('b')
    await hasBooked('a', 'b')
    assert.equal(findReport(), undefined)

    const copy = servers.use(new Server(programs, await freePort(), primary))
    if (event === 'restore') rmSync(join(copy.folder, 'data/standby.signal'))
    else await copy.start().then(() => copy.stop())
    await send('c')
    await hasBooked('a', 'b', 'c')
    await primary.stop()
    await copy.start(`port=${primary.port}`, 'primary_conninfo=')
    if (event === 'failover') await database.sql('SELECT pg_promote()')
    await database.sql('UPDATE odradek.odradek_relay SET until = now()')

    // Neither new messages nor a new relay hide the loss.
    await send('d')
    await hasBooked('a', 'b', 'd')
    await soon(() => assert.ok(findReport()))
    await Promise.all([stopRelay(), stopConsumer()])
    await soon(() => assert.equal(findReport(), undefined))
    stopRelay = startRelay()
    await soon(() => assert.ok(findReport()))

    const reset = ['group', 'reset', 'ledger', '-t', 'orders', '--to', `@${startTime}`, '-b', broker.bootstrapServers]
    await promisify(execFile)(join(repositoryRoot, 'node_modules/.bin/odradek'), reset)
    stopConsumer = startConsumer()
    await hasBooked('a', 'b', 'c', 'd')
    await database.sql(String(findReport()?.message.match(/SELECT .*/)))
    await soon(() => assert.equal(findReport(), undefined))

    await send('e')
    await stopRelay()
    startRelay()
    await send('f')
    assert.equal(findReport(), undefined)
    await stopConsumer()
    await stack.disposeAsync()
  })
}
