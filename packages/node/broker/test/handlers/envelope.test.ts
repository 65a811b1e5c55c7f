// Requests that a broker of Apache Kafka forwards to a controller, in an envelope.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
  DefaultPrincipalData,
  EnvelopeRequest,
  EnvelopeResponse,
  ErrorCode,
  encodeRequestFrame,
  encodeVersioned,
  FetchRequest,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  type Input,
  type MessageCodec
} from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import { startBroker, type TestBroker } from '../support/test-broker.ts'

let broker: TestBroker
let controller: RawClient

before(async () => {
  broker = await startBroker()
  controller = await broker.connectToController()
})
after(() => broker[Symbol.asyncDispose]())

const principal = encodeVersioned(DefaultPrincipalData, { type: 'User', name: 'alice' }, 0)

function envelope<T>(codec: MessageCodec<T>, apiVersion: number, body: Input<T>, change: Input<EnvelopeRequest> = {}) {
  const frame = Buffer.concat(encodeRequestFrame(codec, { apiVersion, correlationId: 7, clientId: 'a client' }, body))
  const request = {
    requestData: frame.subarray(4),
    requestPrincipal: principal,
    clientHostAddress: Buffer.from([10, 0, 0, 1]),
    ...change
  }
  return controller.call(EnvelopeRequest, EnvelopeResponse, 0, request)
}

describe('an envelope', () => {
  test('is opened by the controller, and wraps the response to the client with its header', async () => {
    const topics = [{ name: 'from-afar', numPartitions: 1, replicationFactor: 1 }]
    const { errorCode, responseData } = await envelope(CreateTopicsRequest, 7, { topics, timeoutMs: 5_000 })
    assert.equal(errorCode, ErrorCode.NONE)
    assert.equal(responseData?.readInt32BE(0), 7)
    const { value } = CreateTopicsResponse.decodeAt(responseData ?? Buffer.alloc(0), 5, 7)
    assert.equal(value.topics[0].name, 'from-afar')
    assert.equal(value.topics[0].errorCode, ErrorCode.NONE)
  })

  test('holds only requests that a client may send to a controller, with the principal of that client', async () => {
    const codeOf = async (response: Promise<EnvelopeResponse>) => (await response).errorCode
    const request = { topics: [], timeoutMs: 5_000 }
    assert.equal(await codeOf(envelope(FetchRequest, 12, {})), ErrorCode.INVALID_REQUEST)
    assert.equal(
      await codeOf(envelope(CreateTopicsRequest, 7, request, { clientHostAddress: Buffer.alloc(3) })),
      ErrorCode.INVALID_REQUEST
    )
    const unnamed = { requestPrincipal: Buffer.from([0]) }
    assert.equal(
      await codeOf(envelope(CreateTopicsRequest, 7, request, unnamed)),
      ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE
    )
    assert.equal(
      await codeOf(envelope(CreateTopicsRequest, 7, request, { requestData: Buffer.alloc(2) })),
      ErrorCode.UNSUPPORTED_VERSION
    )
  })
})

test('a controller cordons a directory only for its broker, which has checked the path, but lifts a cordon for anyone', async () => {
  const cordon = (value: string) => ({
    resources: [{ resourceType: 4, resourceName: '1', configs: [{ name: 'cordoned.log.dirs', value }] }]
  })
  const setDirectly = async (value: string) => {
    const { responses } = await controller.call(
      IncrementalAlterConfigsRequest,
      IncrementalAlterConfigsResponse,
      1,
      cordon(value)
    )
    return responses[0].errorCode
  }

  assert.equal(await setDirectly('/dta'), ErrorCode.INVALID_CONFIG)
  await envelope(IncrementalAlterConfigsRequest, 1, cordon('/data'))
  assert.equal(await setDirectly('/data, /dta'), ErrorCode.INVALID_CONFIG)
  for (const value of ['/data', '*', '']) assert.equal(await setDirectly(value), ErrorCode.NONE, value)
})
