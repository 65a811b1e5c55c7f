import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { createBatchChecker } from '../src/registry/batch-checker.ts'
import { Guard } from '../src/registry/guard.ts'
import { LargeSchemas } from '../src/registry/large-schemas.ts'
import { assertPending, fakeProcesses, fakeTime, nodeConfig } from './fakes.ts'

test('a large schema whose process exits or hangs fails alone, and releases its slot', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const started = fakeProcesses(t)
  const schemas = new LargeSchemas()
  const run = () => schemas.run(partial({})).then(String, String)
  const outcomes = Array.from({ length: 1001 }, run)
  assert.match(await outcomes[1000], /too many/)
  const steps: [() => unknown, RegExp][] = [
    [() => started[0].kill(), /exited: exit code 1/],
    [() => t.mock.timers.tick(30_000), /no result within/],
    [() => started[2].emit('message', 'parsed'), /^parsed$/],
    [() => schemas.close(), /is stopping/]
  ]
  for (const [index, [act, expected]] of steps.entries()) {
    await setImmediate()
    act()
    assert.match(await outcomes[index], expected)
  }
  await Promise.all(outcomes)
  for (const outcome of await Promise.all([run(), run()])) assert.match(outcome, /is stopping/)
  assert.deepEqual(
    started.map(({ hasEnded }) => hasEnded),
    [true, true, true]
  )
})

test('batches whose checker exits or hangs get no verdict, and the next process starts after a pause', async (t) => {
  const started = fakeProcesses(t)
  const world = new VirtualWorld()
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })
  const checker = createBatchChecker(partial({ world, config, listeners: [] }))
  const check = () => checker.check(partial({}))
  const steps: [() => unknown, RegExp][] = [
    [() => started[0].kill(), /exit code 1/],
    [() => world.advance(20_000), /no verdict within/],
    [() => checker.close(), /is stopping/]
  ]
  for (const [act, expected] of steps) {
    await Promise.all([assert.rejects(check(), expected), assert.rejects(check(), expected), act()])
    await assert.rejects(check(), /has just exited|is stopping/)
    assert.equal(world.pendingTimers, 0)
    await world.advance(1_000)
  }
  await assert.rejects(check(), /is stopping/)
  assert.deepEqual(
    started.map(({ hasEnded }) => hasEnded),
    [true, true, true]
  )
})

test('without current ACLs nobody is served, and the next request reads them again', async (t) => {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  const allowed = {
    resourceType: 'TOPIC',
    resourceName: 't',
    patternType: 'LITERAL',
    principal: 'User:*',
    host: '*',
    operation: 'WRITE',
    permission: 'ALLOW'
  }
  let acls: object[] | undefined
  const registry = {
    kafka: { admin: () => ({ describeAcls: async () => acls ?? assert.fail() }) },
    handle: async (_: unknown, isAllowed: (...asked: string[]) => boolean) => ({
      status: isAllowed('WRITE', 't') ? 200 : 403
    })
  }
  const audited: string[] = []
  const guard = new Guard(
    partial(registry),
    { authorizer: { superUsers: [], allowsWithoutAcl: false } },
    ({ outcome }) => void audited.push(outcome)
  )
  const rows: [number, object[] | undefined, number][] = [
    [0, undefined, 503],
    [0, [], 403],
    [0, [allowed], 200],
    [1_000, undefined, 503],
    [1_000, [], 403]
  ]
  for (const [atMs, current, status] of rows) {
    nowMs = atMs
    acls = current
    assert.equal((await guard.handle({ method: 'POST', url: '/', headers: {}, address: '127.0.0.1' })).status, status)
  }
  assert.deepEqual(audited, ['DENIED', 'DONE', 'DENIED'])
})

test('a slow batch moves to the patient checker, and any other failure is final', async (t) => {
  const started = fakeProcesses(t)
  const checker = createBatchChecker(partial({ world: new VirtualWorld(), config: nodeConfig(), listeners: [] }))
  const outcomes = ['a', 'b', 'c'].map((request) => checker.check(partial({ topic: request })).catch(String))
  for (const response of [
    { id: 2, verdict: 'valid' },
    { id: 0, failure: 'no schema' },
    { id: 1, failure: '', isSlow: true }
  ])
    await started[0].report(response)
  assertFields(started[1].sent, [{ options: { isQuick: false } }, { id: 0, request: { topic: 'b' } }])
  await started[1].report({ id: 0, verdict: 'invalid' })
  assert.deepEqual(await Promise.all(outcomes), ['Error: no schema', 'invalid', 'valid'])
  started[1].endsAtKill = false
  await assertPending(checker.close())
  assert.ok(started.every(({ isKilled }) => isKilled))
})

test('a checker has a limit for waiting batches, which answered ones leave', async (t) => {
  const started = fakeProcesses(t)
  const checker = createBatchChecker(partial({ world: new VirtualWorld(), config: nodeConfig(), listeners: [] }))
  const check = () => checker.check(partial({}))
  for (let count = 0; count < 10_000; count++) void check()
  await assert.rejects(check(), /too many/)
  await started[0].report({ id: 0, verdict: 'valid' })
  await assertPending(check())
})

test('the late outcome of a large schema goes to no job, and an idle process exits after a minute', async (t) => {
  const [started, pass, schemas] = [fakeProcesses(t), fakeTime(t), new LargeSchemas()]
  const outcomes = [1, 2].map(() => schemas.run(partial({})).catch(String))
  await pass(0)
  started[0].endsAtKill = false
  await pass(30_000)
  await started[0].report('late').then(() => started[0].exit())
  await started[1].report('own')
  assert.deepEqual(await Promise.all(outcomes), ['Error: no result within 30000 ms', 'own'])
  for (const ms of [59_999, 1]) assert.equal(await pass(ms).then(() => started[1].isKilled), ms === 1)
})

test('a request shares only a read of ACLs that begins after it, whose age counts from its beginning', async (t) => {
  const pass = fakeTime(t)
  const reads: ((acls: object[]) => void)[] = []
  const describeAcls = ({ resourceType }: { resourceType: string }) =>
    resourceType === 'CLUSTER' ? new Promise((resolve) => reads.push(resolve)) : []
  const handle = async ({ method }: { method: string }, isAllowed: (operation: string) => boolean) => ({
    status: isAllowed(method) ? 409 : 403
  })
  const audited: string[] = []
  const authorizer = { superUsers: [], allowsWithoutAcl: true }
  const guard = new Guard(
    partial({ kafka: { admin: () => ({ describeAcls }) }, handle }),
    { authorizer },
    ({ outcome }) => void audited.push(outcome)
  )
  const ask = async (method: string, address?: string) =>
    (await guard.handle({ method, url: '/', headers: {}, address })).status
  const statuses = [ask('ALTER'), ask('DESCRIBE', 'a'), ask('ALTER', 'a')]
  await pass(0).then(() => pass(1000))
  statuses.push(ask('ALTER', 'a'))
  await pass(0)
    .then(() => reads[0]([]))
    .then(() => pass(0))
  statuses.push(ask('ALTER', 'a'))
  const other = {
    resourceType: 'CLUSTER',
    resourceName: 'kafka-cluster',
    patternType: 'LITERAL',
    principal: 'User:*',
    host: 'b',
    operation: 'ALL',
    permission: 'ALLOW'
  }
  for (const [index, acl] of [other, { ...other, host: '*', permission: 'DENY' }].entries())
    await pass(0).then(() => reads[index + 1]([acl]))
  assert.deepEqual(await Promise.all(statuses), [401, 409, 409, 403, 403])
  assert.deepEqual(audited, ['DENIED', 'HTTP_409', 'DENIED', 'DENIED'])
})

test('a large schema that waits gets its whole time, whatever the job before it has left', async (t) => {
  const [started, pass, schemas] = [fakeProcesses(t), fakeTime(t), new LargeSchemas()]
  const outcomes = [...'abc'].map((job) => schemas.run(job as never).catch(String))
  for (const _ of outcomes)
    await pass(0)
      .then(() => pass(29_999))
      .then(() => started[0].report(started[0].take().join()))
  assert.deepEqual(await Promise.all(outcomes), [...'abc'])
  assert.equal(started[0].isKilled, false)
})

test('a batch that comes while an earlier one is still checked does not get its verdict', async (t) => {
  const started = fakeProcesses(t)
  const checker = createBatchChecker(partial({ world: new VirtualWorld(), config: nodeConfig(), listeners: [] }))
  const check = (topic: string) => checker.check(partial({ topic }))
  const respond = (index: number) => {
    const { id, request } = started[0].sent[index] as { id: number; request: { topic: string } }
    return started[0].report({ id, verdict: request.topic })
  }
  const verdicts = [check('a'), check('b')]
  await respond(1)
  verdicts.push(check('c'))
  await respond(2).then(() => respond(3))
  assert.deepEqual(await Promise.all(verdicts), [...'abc'])
})
