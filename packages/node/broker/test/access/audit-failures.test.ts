import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { type AuditEvent, AuditLog } from '../../src/access/audit-log.ts'
import { createWorld } from '../support/virtual-node.ts'

for (const operation of ['open', 'stat', 'read', 'write'] as const)
  test(`after a failed ${operation} each line is written once and in its chain, later or at the stop`, async () => {
    for (const isStopped of [false, true])
      await simulate({ seed: 1 }, async (sim) => {
        const { world, storage } = sim.node('a')
        const openFiles = watchOpenFiles(world.disk, /./)
        const audit = new AuditLog(world, '/audit')
        audit.log({ principal: 'a' } as AuditEvent)
        await sim.advance(1_000)
        storage.failNext({ operation, times: isStopped ? 1 : 3 })
        // A failed write leaves whole sectors.
        const detail = 'ä'.repeat(2_000)
        for (const principal of 'bc') audit.log({ principal, detail, resource: detail, request: detail } as AuditEvent)
        await sim.advance(isStopped ? 100 : 60_000)
        if (isStopped) await sim.complete(audit.close())
        const lines = String(storage.peek('/audit')).split(/(?<=\n)/)
        assert.deepEqual(
          lines.map((line) => JSON.parse(line)).map(({ principal, previous }) => [principal, previous]),
          [
            ['a', ''],
            ['b', hash('sha256', lines[0])],
            ['c', hash('sha256', lines[1])]
          ]
        )
        assert.deepEqual(openFiles(), [])
        await sim.run({ maxEvents: 0 })
      })
  })

test('each minute counts its refusals anew, and a stop on a full disk leaves no timer', async () => {
  const world = createWorld()
  const audit = new AuditLog(world, '/audit')
  for (let minute = 0; minute < 2; minute++) {
    for (let index = 0; index <= 101; index++)
      audit.logOnce({ principal: 'a', resource: String(index % 101) } as AuditEvent)
    audit.countOmitted('b')
    await world.advance(60_000)
    const lines = String(await world.disk.readFile('/audit'))
      .trim()
      .split('\n')
    assertFields(
      lines.slice(minute * 103 + 100).map((line) => JSON.parse(line)),
      [{ repeats: 1 }, { principal: 'a', others: 1 }, { others: 1 }]
    )
  }
  world.disk.isFullFor = () => true
  for (const principal of 'ab') {
    audit.logOnce({ principal } as AuditEvent)
    await world.settle()
  }
  await audit.close()
  audit.logOnce({} as AuditEvent)
  audit.countOmitted('b')
  assert.equal(world.pendingTimers, 0)
  assert.equal(world.errors.length, 2)
})

test('written lines do not count against the limit of waiting ones', async () => {
  const world = createWorld()
  const audit = new AuditLog(world, '/audit')
  const event = Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [at, 'x'.repeat(1000)]))
  for (let count = 0; count < 9; count++) {
    audit.log(partial(event))
    await world.settle()
  }
  assert.ok((await world.disk.stat('/audit')).size > 9e6)
})

test('a minute has room for 100 different events of each principal, and for 2,000 in all', async () => {
  const world = createWorld()
  const audit = new AuditLog(world, '/audit')
  for (let user = 0; user <= 20; user++)
    for (let index = 0; index < 100; index++)
      audit.logOnce({ principal: `u${user}`, client: `c${index}` } as AuditEvent)
  await audit.close()
  audit.log({ principal: 'late' } as AuditEvent)
  await world.settle()
  const lines = String(await world.disk.readFile('/audit'))
    .trim()
    .split('\n')
  assert.equal(lines.length, 2_001)
  assert.equal(JSON.parse(lines[2_000]).others, 100)
})

test('a stop tries once more when the write that is under way fails', async (t) => {
  const world = createWorld()
  const audit = new AuditLog(world, '/audit')
  t.mock.method(world.disk, 'open', () => world.settle().then(() => assert.fail('planned')), { times: 1 })
  audit.log({ principal: 'a' } as AuditEvent)
  await audit.close()
  assert.equal(JSON.parse(String(await world.disk.readFile('/audit'))).principal, 'a')
})

test("a file that cannot be made private fails startup, and an operator's file keeps its permissions", async () => {
  const world = createWorld()
  Object.assign(world.disk, { makePrivate: async () => assert.fail('planned') })
  await assert.rejects(new AuditLog(world, '/new').open(), { code: 'AUDIT_LOG_UNWRITABLE' })
  await world.disk.writeFileAtomic('/given', Buffer.of())
  await new AuditLog(world, '/given').open()
})
