import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as protocol from '@odradek/protocol'
import { ApiKey, encodeResponseFrame, planMessage } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { brokerHandlers, controllerHandlers } from '../../src/node/handler-tables.ts'
import { isCountedRequest } from '../../src/request/large-requests.ts'
import { isFromFollower } from '../../src/request/request-limits.ts'
import { encodeInSlices, handleInSlices } from '../../src/request/sliced-requests.ts'
import { startBroker } from '../support/test-broker.ts'

const pause = () => undefined

test('each list of each response has the same bytes in slices', async () => {
  let compared = 0
  for (const { api, response: codec, maxVersion } of [...brokerHandlers().values(), ...controllerHandlers().values()]) {
    if (!isCountedRequest(api.key)) continue
    for (const apiVersion of new Set([api.min, maxVersion]))
      for (const field of planMessage(codec.name, apiVersion, false).fields) {
        if (!field.isArray || !field.isPresent) continue
        const item = (index: number) => ({ struct: {}, string: `s${index}` })[field.type as string] ?? index % 100
        const response = { [field.name]: Array.from({ length: 333 }, (_, index) => item(index)) }
        const header = { apiVersion, correlationId: 7 }
        const whole = Buffer.concat(encodeResponseFrame(codec, header, response))
        const sliced = Buffer.concat(await encodeInSlices(codec, header, response, pause))
        assert.ok(whole.equals(sliced), `${codec.name} v${apiVersion} ${field.name}`)
        compared++
      }
  }
  assert.ok(compared > 100)
})

test('a description of many groups pauses between slices, keeps its order, and cannot repeat a name in each slice', async () => {
  const groups = Array.from({ length: 2_500 }, (_, index) => `g${index}`)
  const steps: string[] = []
  const handle = () => steps.push('handle') && { groups: [] }
  await handleInSlices(ApiKey.DESCRIBE_GROUPS, { groups }, { handle, pause: () => void steps.push('pause') })
  assert.match(steps.join(' '), /^pause( pause handle){13}$/)
  const repeating = groups.map((name, index) => (index % 200 === 0 ? 'large' : name))
  await assert.rejects(handleInSlices(ApiKey.DESCRIBE_GROUPS, { groups: repeating }, { handle, pause }), /more than 4/)
  await using broker = await startBroker()
  const client = await broker.connect()
  const response = await client.call(protocol.DescribeGroupsRequest, protocol.DescribeGroupsResponse, 5, { groups })
  assert.deepEqual(
    response.groups.map(({ groupId }) => groupId),
    groups
  )
})

test('the offsets of many groups are fetched, and many groups deleted, in slices', async () => {
  const groupsNames = Array.from({ length: 2_500 }, (_, index) => `g${index}`)
  const groups = groupsNames.map((groupId) => ({ groupId, topics: null }))
  let slices = 0
  const handle = () => ({ slices: ++slices })
  await handleInSlices(ApiKey.OFFSET_FETCH, { groups }, { handle, pause })
  await handleInSlices(ApiKey.DELETE_GROUPS, { groupsNames }, { handle, pause })
  assert.equal(slices, 26)
  const repeating = groups.map((group, index) => (index % 200 === 0 ? { groupId: 'large' } : group))
  await assert.rejects(handleInSlices(ApiKey.OFFSET_FETCH, { groups: repeating }, { handle, pause }), /more than 4/)
  await using broker = await startBroker()
  const client = await broker.connect()
  const fetched = await client.call(protocol.OffsetFetchRequest, protocol.OffsetFetchResponse, 9, { groups })
  const deleted = await client.call(protocol.DeleteGroupsRequest, protocol.DeleteGroupsResponse, 2, { groupsNames })
  for (const list of [fetched.groups, deleted.results])
    assert.deepEqual(list.map(({ groupId }) => groupId).sort(), groupsNames.toSorted())
})

test('only the fetchers of brokers pass the queue of large requests', () => {
  const passes = (clientId: string, mayAct?: boolean, apiKey: number = ApiKey.FETCH) => {
    const authorizer = mayAct === undefined ? undefined : { permits: () => mayAct }
    return isFromFollower(partial({ authorizer }), partial({}), { apiKey, clientId })
  }
  assert.deepEqual([passes('node-1-fetcher'), passes('broker-2-fetcher-0', true)], [true, true])
  const others = [passes('node-1-fetcher', false), passes('consumer'), passes('node-1-fetcher', true, ApiKey.METADATA)]
  assert.deepEqual(others, [false, false, false])
})

test('a large description of settings cannot repeat a topic in each slice, and is not sliced when it names a broker', async () => {
  const resources = Array.from({ length: 1000 }, (_, index) => ({
    resourceType: protocol.ConfigResourceType.TOPIC as number,
    resourceName: `t${index % 200}`
  }))
  const describe = () =>
    handleInSlices(ApiKey.DESCRIBE_CONFIGS, { resources }, { handle: () => ({ results: ['one'] }), pause })
  await assert.rejects(describe(), /more than 4/)
  resources[999].resourceType = protocol.ConfigResourceType.BROKER
  assert.deepEqual(await describe(), { results: ['one'] })
})

test('no slice is handled or encoded before the pause in front of it has ended', async () => {
  const groups = Array.from({ length: 400 }, (_, index) => ({ groupId: `g${index}` }))
  const steps: string[] = []
  const pause = async () => {
    steps.push('pause')
    await nextTurn()
    steps.push('go')
  }
  await handleInSlices(ApiKey.OFFSET_FETCH, { groups }, { handle: () => steps.push('handle') && {}, pause })
  await encodeInSlices(protocol.OffsetFetchResponse, { apiVersion: 9, correlationId: 1 }, { groups }, pause)
  assert.match(steps.join(' '), /^pause go( pause go handle){2}( pause go){3}$/)
})

test('a list inside a huge item has the same bytes in slices', async () => {
  let compared = 0
  for (const { api, response: codec, maxVersion } of brokerHandlers().values()) {
    if (!isCountedRequest(api.key)) continue
    for (const apiVersion of new Set([api.min, maxVersion]))
      for (const outer of planMessage(codec.name, apiVersion, false).fields)
        for (const inner of outer.isArray && outer.isPresent ? (outer.struct?.fields ?? []) : []) {
          // Untagged lists are all encoded alike, so one API stands for them.
          const isChosen = inner.tag !== undefined || api.key === ApiKey.DESCRIBE_GROUPS
          if (!inner.isArray || !inner.isPresent || !isChosen) continue
          const huge = { [inner.name]: Array(20_001).fill({ struct: {}, string: 's' }[inner.type as string] ?? 1) }
          const response = { [outer.name]: compared++ % 2 === 0 ? [huge] : [{}, huge, {}] }
          const header = { apiVersion, correlationId: 7 }
          const whole = Buffer.concat(encodeResponseFrame(codec, header, response))
          const sliced = Buffer.concat(await encodeInSlices(codec, header, response, pause))
          assert.ok(whole.equals(sliced), `${codec.name} v${apiVersion} ${outer.name}.${inner.name}`)
        }
  }
  assert.ok(compared >= 2)
})

test('the description of one group is encoded in slices that do not grow with its members', async (t) => {
  const codec = protocol.ShareGroupDescribeResponse
  const header = { apiVersion: 1, correlationId: 7 }
  const member = { subscribedTopicNames: Array.from({ length: 500 }, (_, index) => `t${index}`) }
  const longestStep = async (memberCount: number): Promise<number> => {
    const response = { groups: [{ groupId: 'g', members: Array(memberCount).fill(member) }] }
    const whole = Buffer.concat(encodeResponseFrame(codec, header, response))
    const { mock } = t.mock.method(codec, 'encodeChunks')
    assert.ok(whole.equals(Buffer.concat(await encodeInSlices(codec, header, response, pause))))
    const sizes = mock.calls.map(({ result }) => Buffer.concat(result as Buffer[]).length)
    mock.restore()
    return Math.max(...sizes)
  }
  assert.equal(await longestStep(500), await longestStep(50))
})
