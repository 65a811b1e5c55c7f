// A test host in one network namespace, and its clients in another, as for an application in a container.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { missingForHosts, TestNetwork } from '@odradek/testkit/hosts'
import { repositoryRoot } from '../../support/toolchains.ts'

const odradek = join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs')

/** For each cluster, writes to every partition and calls both services. */
const application = `
import kafkajs from '${import.meta.resolve('kafkajs')}'
for (const { bootstrapServers, schemaRegistryUrl, httpUrl } of JSON.parse(process.argv[1])) {
  const producer = new kafkajs.Kafka({ brokers: bootstrapServers.split(','), logLevel: 0 }).producer()
  await producer.connect()
  for (const partition of [0, 1]) await producer.send({ topic: 'orders', messages: [{ partition, value: 'tea' }] })
  await producer.disconnect()
  console.log(await (await fetch(schemaRegistryUrl + '/subjects')).text(), (await fetch(httpUrl + '/topics/orders')).status)
}`

test('only a wildcard host serves another network namespace', {
  skip: missingForHosts(),
  timeout: 180_000
}, async () => {
  await using network = await TestNetwork.create()
  const [machine, container] = [await network.addHost('machine'), await network.addHost('container')]
  const host = machine.start(process.execPath, odradek, 'test-host')
  let id = 0
  const call = async (method: string, params: object) => {
    host.child.stdin.write(`${JSON.stringify({ id: ++id, method, params })}\n`)
    const { result, error } = JSON.parse((await host.printed(new RegExp(`\\{"id":${id},.*\\n`)))[0])
    assert.equal(error, undefined)
    return result
  }
  const http = { 'allow.anonymous': true }
  const start = (options: object) =>
    call('startKafka', { topics: [{ name: 'orders', partitions: 2 }], schemaRegistry: true, http, ...options })
  // kafkajs sets a negative timeout if its request queue is empty, and Node warns about that.
  const flags = ['--disable-warning=TimeoutNegativeWarning', '--input-type=module']
  const run = (program: string, argument: unknown) =>
    container.start(process.execPath, ...flags, '-e', program, JSON.stringify(argument)).result()

  const open = []
  for (const options of [{ host: '0.0.0.0' }, { host: '' }, { host: '::' }, { host: '0.0.0.0', brokers: 2 }])
    open.push(await start(options))
  await call('stop', { kafka: 1 })
  await call('start', { kafka: 1 })
  assert.equal(await run(application, open), '[] 200\n'.repeat(open.length))

  const local = await start({ config: { 'node.id': 0 } })
  assert.deepEqual([local.brokers[0].id, local.brokers[0].host], [0, '127.0.0.1'])
  const pinned = await start({ host: '0.0.0.0', http: { listener: '127.0.0.1:0' } })
  assert.equal(new URL(pinned.httpUrl).hostname, '127.0.0.1')
  await assert.rejects(start({ host: '0.0.0.0', http: true }), /could read and write without a login/)
  const ports = [local.brokers[0].port, ...[local.schemaRegistryUrl, local.httpUrl].map((url) => new URL(url).port)]
  // The port after those of the two brokers is their controller's.
  ports.push(open[3].brokers[1].port + 1)
  const probe = `
    import { connect } from 'node:net'
    for (const port of JSON.parse(process.argv[1]))
      connect(port, '${machine.address}', () => process.exit(1)).on('error', ({ code }) => console.log(code))`
  assert.equal(await run(probe, ports), 'ECONNREFUSED\n'.repeat(ports.length))
  await host.result()
})
