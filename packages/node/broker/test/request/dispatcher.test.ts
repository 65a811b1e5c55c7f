import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AssertionError, DecodeError } from '@odradek/base'
import { MetadataImage } from '@odradek/metadata'
import {
  ErrorCode,
  encodeRequestFrame,
  FetchRequest,
  FetchResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { anonymous } from '@odradek/security'
import { eventually } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import type { ServerConnection } from '@odradek/transport'
import { anyone } from '../../src/access/access.ts'
import type { NodeContext } from '../../src/context/node-context.ts'
import { park } from '../../src/groups/parked-response.ts'
import { Dispatcher } from '../../src/node/dispatcher.ts'
import { HandlerSlot } from '../../src/node/handler-slot.ts'
import { defineHandler, type Handle, handlerTable } from '../../src/request/handler.ts'
import type { RequestContext } from '../../src/request/request-context.ts'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'
import { createWorld, watch } from '../support/virtual-node.ts'

test('a handler that fails gives an error response, and the connection and the node keep working', async () => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'topic')
  const fields = {
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topic: 'topic', partitions: [{ partition: 0, fetchOffset: 0 }] }]
  }
  const fetchBytesMax = broker.server.fetchBytesMax
  for (let round = 0; round < 2; round++) {
    broker.server.fetchBytesMax = () => {
      throw new TypeError('planted')
    }
    assert.equal((await client.call(FetchRequest, FetchResponse, 12, fields)).errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    broker.server.fetchBytesMax = fetchBytesMax
    assert.equal((await fetchOne(client, 'topic', 0)).errorCode, ErrorCode.NONE)
  }
  assert.equal(broker.lines.filter((line) => / ERROR .*Fetch version 12/.test(line)).length, 2)
  assert.deepEqual(broker.halted, [])
})

test('a parked fetch returns the records of all partitions of one Produce request', async (t) => {
  await using broker = await startBroker()
  // On a busy machine, the time slice of the appends can end between two partitions.
  t.mock.method(broker.server.world.scheduler, 'slices', () => () => undefined)
  const [producer, consumer] = [await broker.connect(), await broker.connect()]
  await createTopic(producer, 'topic', { partitions: 3 })
  const indexes = [0, 1, 2]
  for (const partition of indexes) await produce(producer, 'topic', batchOf('creates the file'), { partition })

  const partitions = indexes.map((partition) => ({ partition, fetchOffset: 1, partitionMaxBytes: 1000 }))
  const request = { maxWaitMs: 60_000, minBytes: 1, topics: [{ topic: 'topic', partitions }] }
  const fetched = consumer.call(FetchRequest, FetchResponse, 12, request)
  await eventually(() => assert.equal(broker.server.replicas.waitingFetches, 1))
  const partitionData = indexes.map((index) => ({ index, records: batchOf(`${index}`) }))
  await producer.call(ProduceRequest, ProduceResponse, 12, { acks: 1, topicData: [{ name: 'topic', partitionData }] })

  const values = (await fetched).responses[0].partitions.flatMap(({ records }) => valuesOf(records))
  assert.deepEqual(values, ['0', '1', '2'])
})

/** A dispatcher whose only handler is that of JoinGroup, and a connection to it. */
function dispatchTo(handle: Handle<object, JoinGroupRequest, JoinGroupResponse>, options: object = {}) {
  const events: unknown[] = []
  const broker = partial<NodeContext>({ quotas: {}, authentication: { onClosed: () => events.push('logged out') } })
  const handlers = handlerTable([
    defineHandler(JoinGroupRequest, JoinGroupResponse, handle, { access: anyone, ...options })
  ])
  const dispatcher = new HandlerSlot()
  dispatcher.fill(
    new Dispatcher({
      world: createWorld(),
      broker,
      handlers: handlers,
      onDisconnected: () => events.push('disconnected')
    })
  )
  const connection = partial<ServerConnection>({
    identity: anonymous('127.0.0.1'),
    socket: {},
    respond: () => events.push('responded')
  })
  const frame = Buffer.concat(
    encodeRequestFrame(
      JoinGroupRequest,
      { apiVersion: 2, correlationId: 1, clientId: 'c' },
      { protocols: [{ metadata: Buffer.alloc(5000) }] }
    )
  ).subarray(4)
  const send = async () => dispatcher.onFrame(frame, connection, (how) => events.push(how ?? 'released'))
  return { dispatcher, connection, events, frame, send }
}

test('a rejection of a waiting handler is answered or closes the connection, and a bug or invalid bytes are passed on', async () => {
  const rejecting = (error: Error, options = {}) =>
    dispatchTo((_, request, context) => park(context, request, Promise.reject<never>(error)), options).send()
  assert.equal(
    Buffer.concat((await rejecting(new Error('planned'))) as Buffer[]).readInt16BE(12),
    ErrorCode.UNKNOWN_SERVER_ERROR
  )
  assert.equal(await rejecting(new Error('planned'), { failure: () => undefined }), 'close')
  for (const error of [new AssertionError('planned'), new DecodeError('planned')])
    await assert.rejects(rejecting(error), error)
})

test('a waiting join gives up its bytes, and gets no response after its connection has closed', async () => {
  const joined = Promise.withResolvers<object>()
  const seen: [JoinGroupRequest, RequestContext][] = []
  const { dispatcher, connection, events, frame, send } = dispatchTo((_, request, context) => {
    seen.push([request, context])
    return park(context, request, joined.promise)
  })
  const response = watch(send())
  const [[request, context]] = seen
  assert.equal(dispatcher.isParked(connection), true)
  assert.equal(dispatcher.mayOverlap(frame), false)
  assert.deepEqual(request.protocols, [])
  dispatcher.onClosed(connection)
  joined.resolve({})
  await createWorld().settle()
  assert.deepEqual(
    [events, response.isDone, context.isAbandoned, dispatcher.isParked(connection)],
    [['released', 'stored', 'disconnected', 'logged out'], false, true, false]
  )
})

test('a connection no longer counts as waiting after its response', async () => {
  const joining = dispatchTo((_, request, context) => park(context, request, Promise.resolve({})))
  const parked = dispatchTo(
    (_, __, { parking, isResumed }) =>
      isResumed || parking === undefined
        ? {}
        : parking.park({ finish: parking.wake, abandon() {} }, MetadataImage.EMPTY),
    { mayPark: true }
  )
  for (const { dispatcher, connection, send } of [joining, parked, parked]) {
    await send()
    dispatcher.onClosing(connection)
    assert.equal(dispatcher.isParked(connection), false)
    await createWorld().settle()
  }
  assert.deepEqual(parked.events, ['responded', 'responded'])
})
