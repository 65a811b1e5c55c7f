// The largest requests against a service with a heap of 256 MB: it lives, and a bystander never waits long.
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { writeAcl } from '../src/acl.ts'
import { type JuteWriter, OpCode, ZooKeeperClient, ZooKeeperError } from '../src/client.ts'

/** Twice the aim of 200 ms, because a busy machine is slower even in CPU time. The best attempt counts. */
const WAIT_MS_MAX = 400
const ATTEMPTS_MAX = 3

const times = <T>(length: number, create: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => create(index))
const addresses = (length: number) =>
  times(length, (index) => ({ permissions: 31, scheme: 'ip', id: `10.0.${index >> 8}.${index & 255}` }))
const multi = (
  client: ZooKeeperClient,
  [opCode, part]: number[],
  count: number,
  write: (writer: JuteWriter, index: number) => unknown
) =>
  client.request(opCode, '/', (writer) => {
    for (let index = 0; index < count; index++) write(writer.int32(part).bool(false).int32(-1), index)
    writer.int32(-1).bool(true).int32(-1)
  })
const READS = [OpCode.multiRead, OpCode.getData]

const inputs: Record<string, (client: ZooKeeperClient, connect: () => Promise<ZooKeeperClient>) => Promise<unknown>> = {
  'a large znode many times': (client) => multi(client, READS, 20_000, (writer) => writer.text('/big').bool(false)),
  'a long ACL many times': (client) => multi(client, READS, 50_000, (writer) => writer.text('/wide').bool(false)),
  'a huge ACL': (client) => client.create('/huge', null, { acl: addresses(35_000) }),
  'many identities in many entries': async (client) => {
    for (let index = 0; index < 30; index++) await client.addAuth('digest', `user${index}:x`)
    await client.create('/auth', null, {
      acl: times(60_000, (permissions) => ({ permissions, scheme: 'auth', id: '' }))
    })
  },
  'many watches': async (client) => {
    for (let round = 0; round < 12; round++)
      await multi(client, READS, 19_000, (writer) => writer.text('/').bool(true)).then(() =>
        client.addWatch(`/${round}`.padEnd(1_000_000, 'x'))
      )
  },
  'a large multi with many persistent watchers': async (client, connect) => {
    const watchers = await Promise.all(times(50, connect))
    await Promise.all(watchers.map((watcher) => watcher.addWatch('/watched')))
    await multi(client, [OpCode.multi, OpCode.setData], 19_000, (writer) =>
      writer.text('/watched').buffer(null).int32(-1)
    )
    for (const watcher of watchers) watcher.abandon()
  },
  'a tree without an end': async (client) => {
    const acl = [{ permissions: 31, scheme: 'digest', id: `${'u'.repeat(1_000)}:x` }]
    for (let round = 0; round < 100; round++)
      await multi(client, [OpCode.multi, OpCode.create], 450, (writer) => {
        writeAcl(writer.text('/'.padEnd(1_000, 'n')).buffer(null), acl)
        writer.int32(2)
      })
  }
}

test('no client harms another', { timeout: 300_000 }, async (t) => {
  const child = fork(`${import.meta.dirname}/hostile-service.ts`, {
    execArgv: [...process.execArgv, '--max-old-space-size=256']
  })
  t.after(() => child.kill('SIGKILL'))
  const ended = once(child, 'exit').then(() => [Number.NaN])
  const receive = async (): Promise<number> => {
    const [value] = await Promise.race([once(child, 'message'), ended])
    assert.ok(!Number.isNaN(value), 'the service has ended')
    return value
  }
  const takeWaitMs = () => {
    child.send('take', () => undefined)
    return receive()
  }
  const servers = `127.0.0.1:${await receive()}`
  const connect = () => ZooKeeperClient.connect({ world: createNodeWorld({ logLevel: 'OFF' }), servers })
  const client = await connect()
  t.after(() => client.abandon())
  await client.create('/big', Buffer.alloc(1_000_000))
  await client.create('/watched', null)
  await client.create('/wide', null, { acl: addresses(256) })
  for (const [name, send] of Object.entries(inputs)) {
    let waitMs = Number.POSITIVE_INFINITY
    for (let attempts = 0; attempts < ATTEMPTS_MAX && waitMs > WAIT_MS_MAX; attempts++) {
      await takeWaitMs()
      await send(client, connect).catch((error) =>
        assert.ok(error instanceof ZooKeeperError && !client.isClosed, error)
      )
      waitMs = await takeWaitMs()
    }
    t.diagnostic(`${Math.round(waitMs)} ms: ${name}`)
    assert.ok(waitMs <= WAIT_MS_MAX, `${name}: the bystander waited ${Math.round(waitMs)} ms`)
  }
})
