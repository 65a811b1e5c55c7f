import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ZERO_UUID } from '@odradek/base'
import { ApiKey, ErrorCode, PushTelemetryRequest } from '@odradek/protocol'
import { anonymous } from '@odradek/security'
import { LaneScheduler } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { FetchSessionCache } from '../../src/fetch/fetch-session.ts'
import { StreamsTopics } from '../../src/groups/streams-topics.ts'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { FairCache } from '../../src/quotas/fair-cache.ts'
import type { FetchPartition } from '../../src/replica/cursor.ts'
import { LargeRequests } from '../../src/request/large-requests.ts'
import { ShareSessions } from '../../src/share/share-sessions.ts'
import { ClientTelemetry } from '../../src/telemetry/client-telemetry.ts'
import { pushedGauge } from '../hostile/special-inputs.ts'
import { createWorld } from '../support/virtual-node.ts'

const clock = { now: () => 0, monotonicMs: () => 0 }

test('an owner that invents keys displaces only its own entries', () => {
  const cache = new FairCache<string, number>(() => 100)
  cache.set('kept', 1, { owner: 'alice', bytes: 30 })
  for (let index = 0; index < 50; index++) cache.set(`k${index}`, index, { owner: 'mallory', bytes: 10 })
  assert.deepEqual([cache.get('kept'), cache.get('k0'), cache.get('k49')], [1, undefined, 49])
  assert.ok(cache.size <= 8)
})

test('an owner with all fetch sessions leaves a quarter to others, and invented partitions get no session', () => {
  let id = 0
  const cache = new FetchSessionCache(
    () => 8,
    () => ++id,
    { bytesMax: () => 1e9, existingPartitions: () => 10 }
  )
  const create = (owner: string, topic = 't', length = 1) => {
    const partitions = Array.from({ length }, (_, partition) => ({ topic, topicId: ZERO_UUID, partition }))
    return cache.create(partitions as FetchPartition[], false, 0, false, owner) !== 0
  }
  assert.deepEqual([create('a', 't'.repeat(250)), create('a', 't', 2_011)], [false, false])
  const count = (owner: string) => Array.from({ length: 20 }, () => create(owner)).filter(Boolean).length
  assert.deepEqual([count('mallory'), count('alice')], [8, 2])
})

test('share sessions count the bytes of their group ids, and give them back', () => {
  const sessions = new ShareSessions(
    () => 2_000,
    () => 1_000_000
  )
  const create = (owner: string, index: number) =>
    sessions.create('g'.repeat(30_000), `${owner}${index}`, { connectionId: owner, owner })
  const count = (owner: string) =>
    Array.from({ length: 20 }, (_, index) => create(owner, index)).filter((each) => typeof each !== 'number').length
  assert.deepEqual([count('mallory'), count('alice')], [8, 2])
  for (const session of [...sessions.of('mallory'), ...sessions.of('alice')]) sessions.end(session)
  assert.equal(count('bob'), 8)
})

test('one large request that waits starts in a turn, owners take turns, and waiting requests never block fetches', async () => {
  const deferred: (() => void)[] = []
  const timers = { defer: (callback: () => void) => void deferred.push(callback), schedule: () => assert.fail() }
  const queue = new LargeRequests({ clock, scheduler: new LaneScheduler(clock, timers) }, {})
  const started: string[] = []
  const never = Promise.withResolvers<void>()
  const run = (owner: string, apiKey: number = ApiKey.OFFSET_COMMIT) =>
    queue.run({ owner, apiKey, isDecoded: false }, () => {
      started.push(apiKey === ApiKey.FETCH ? 'fetch' : owner)
      return never.promise
    })
  const all = [...Array.from({ length: 5 }, () => run('a')), run('b'), run('a', ApiKey.FETCH)]
  const turn = async () => {
    await setImmediate()
    for (const callback of deferred.splice(0)) callback()
    await setImmediate()
    return started.splice(0).join()
  }
  for (const expected of ['fetch', 'b', 'a', 'a', 'a', 'a', '']) assert.equal(await turn(), expected)
  never.resolve()
  assert.equal(await turn(), 'a')
  await Promise.all(all)
})

test('pushed metrics never give Prometheus a series twice or a long line, and belong to their sender', () => {
  const telemetry = new ClientTelemetry(clock, () => 1e6)
  const push = (metrics: Buffer, owner = 'alice') =>
    telemetry.take({ id: 1, intervalMs: 1, metrics: ['*'] }, PushTelemetryRequest.create({ metrics }), {
      clientId: 'c'.repeat(30_000),
      owner
    })
  const points: Record<string, string>[] = [
    { 'a.b': '1' },
    { a_b: '1' },
    { client_id: 'x' },
    { __name__: 'up' },
    { e: '' },
    {},
    { long: 'x'.repeat(300) }
  ]
  assert.equal(push(pushedGauge('m', points)), ErrorCode.NONE)
  const lines = [...formatFamilies(telemetry.families())].join('').trim().split('\n')
  assert.deepEqual(
    lines.map((line) => line.replace(/,?client_id=.*/, '')),
    ['# TYPE m gauge', 'm{a_b="1"', 'm{']
  )
  assert.ok(lines.every((line) => line.length < 400))
  assert.equal(push(pushedGauge('m', [{}]), 'mallory'), ErrorCode.INVALID_REQUEST)
  assert.equal(push(Buffer.alloc(200_000, 8)), ErrorCode.TELEMETRY_TOO_LARGE)
})

test('internal topics of one owner that cannot be created do not hold up those of others', async () => {
  const asked: number[] = []
  const topics = new StreamsTopics({
    world: { ...createNodeWorld(), clock },
    createTopics: (request) => {
      asked.push(request.topics?.length ?? 0)
      return Promise.reject(new Error('refused'))
    }
  })
  const begin = (address: string, length: number) =>
    topics.begin(
      Array.from({ length }, (_, index) => ({ name: `${address}-${index}` })),
      1_000,
      { identity: anonymous(address), clientId: '' }
    )
  begin('127.0.0.2', 10_001)
  await setImmediate()
  begin('127.0.0.3', 3)
  assert.deepEqual(asked, [10_000, 3])
})

test('a cache evicts only the least recently stored entries of its largest owner, by their current sizes', () => {
  const cache = new FairCache<string, number>(() => 100)
  const put = (key: string, bytes: number) => cache.set(key, bytes, { owner: key[0], bytes })
  put('b1', 90)
  put('b2', 5)
  put('b1', 15)
  for (const key of ['a1', 'a2', 'a3', 'a1']) put(key, 20)
  put('c1', 30)
  assert.deepEqual(Array.from(cache, ([key]) => key).sort(), ['a1', 'a3', 'b1', 'b2', 'c1'])
})

test('a client has at most 500 series of 16 labels, and is forgotten after three silent intervals', async () => {
  const world = createWorld()
  const telemetry = new ClientTelemetry(world.clock, () => 1 << 20)
  const push = (metrics: string[], points: Record<string, string>[]) => {
    telemetry.take(
      { id: 1, intervalMs: 100, metrics },
      PushTelemetryRequest.create({ metrics: pushedGauge('m', points) }),
      { clientId: 'c', owner: 'o' }
    )
    return [...telemetry.families()].flatMap(({ samples }) => [...samples]).length
  }
  const many = Array.from({ length: 501 }, (_, at) => ({ [`l${at}`]: 'v' }))
  assert.deepEqual(
    [push([], [{}]), push(['*'], [Object.assign({}, ...many.slice(0, 17))]), push(['*'], many)],
    [0, 0, 500]
  )
  await world.advance(301)
  assert.equal(telemetry.clientCount, 0)
})

test('a cache evicts from as many owners as its limit needs, and a key that changes hands leaves its former owner', () => {
  let bytesMax = 100
  const cache = new FairCache<string, string>(() => bytesMax)
  const set = (key: string, owner: string, bytes: number) => cache.set(key, owner, { owner, bytes })
  set('moved', 'a', 5)
  set('x', 'a', 40)
  set('y', 'b', 30)
  set('moved', 'c', 5)
  bytesMax = 20
  set('z', 'd', 1)
  assert.deepEqual(Object.fromEntries(cache), { moved: 'c', z: 'd' })
})
