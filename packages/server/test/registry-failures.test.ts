import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { createBatchChecker } from '../src/registry/batch-checker.ts'
import { Guard } from '../src/registry/guard.ts'
import { LargeSchemas } from '../src/registry/large-schemas.ts'
import { Visitors } from '../src/registry/visitors.ts'
import { Logins } from '../src/services/logins.ts'
import { fakeProcesses } from './fakes.ts'

test('a large schema whose process ends or hangs fails alone, and gives its place back', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const started = fakeProcesses(t)
  const schemas = new LargeSchemas()
  const run = () => schemas.run({} as never).then(String, String)
  const outcomes = Array.from({ length: 1001 }, run)
  assert.match(await outcomes[1000], /too many/)
  const steps: [() => unknown, RegExp][] = [
    [() => started[0].kill(), /has ended: exit code 1/],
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

test('batches whose checker ends or hangs get no verdict, and the next process starts after a pause', async (t) => {
  const started = fakeProcesses(t)
  const world = new VirtualWorld()
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })
  const checker = createBatchChecker({ world, config, listeners: [] } as never)
  const check = () => checker.check({} as never)
  const steps: [() => unknown, RegExp][] = [
    [() => started[0].kill(), /exit code 1/],
    [() => world.advance(20_000), /no verdict within/],
    [() => checker.close(), /is stopping/]
  ]
  for (const [act, expected] of steps) {
    await Promise.all([assert.rejects(check(), expected), assert.rejects(check(), expected), act()])
    await assert.rejects(check(), /has just ended|is stopping/)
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
    registry as never,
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

test('a token that is refused, expired or malformed is not taken for an anonymous visit', async (t) => {
  t.mock.method(Logins.prototype, 'clientsFor', async ({ username }: { username: string }) =>
    username === 'ann' ? {} : undefined
  )
  const visitors = new Visitors({ tokens: [{ subjectClaim: 'sub' } as never] })
  const identify = async (claims: string) => {
    const authorization = `Bearer a.${Buffer.from(claims).toString('base64url')}.c`
    return (await visitors.identify({ headers: { authorization }, address: '127.0.0.1' }))?.name
  }
  assert.equal(await identify('{"sub":"ann","exp":1e12}'), 'User:ann')
  for (const claims of ['{"sub":"bob","exp":1e12}', '{"sub":"ann","exp":1}', '{"sub":"ann"}', '{', 'null'])
    assert.equal(await identify(claims), undefined, claims)
})
