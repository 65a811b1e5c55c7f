import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError, PartialFailureError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { toKafkaJSError } from '../src/errors.ts'
import { type Code, failure } from './native-clients.ts'

test('native errors get the names and codes that applications of kafkajs look for', () => {
  const ofItem = (code: Code) => new PartialFailureError(new Map([['a', failure(code)]]), new Map())
  const own = (code: string, retriable = false) => new KafkaError(-1, { code, retriable })
  const cause = failure('NOT_COORDINATOR')
  const closed = new Error('closed', { cause: Object.assign(new Error('read'), { code: 'ECONNRESET' }) })
  for (const [error, expected] of [
    ['text', 'Error true'],
    [cause, 'ProtocolError true NOT_COORDINATOR_FOR_GROUP 16'],
    [failure('PRODUCER_FENCED'), 'ProtocolError false INVALID_PRODUCER_EPOCH 47'],
    [failure('UNKNOWN_TOPIC_ID'), 'ProtocolError true UNKNOWN_TOPIC_OR_PARTITION 3'],
    [failure('UNKNOWN_SERVER_ERROR'), 'ProtocolError false UNKNOWN -1'],
    [new KafkaError(-1, { cause }), 'NonRetriableError false'],
    [failure('INVALID_CONFIG'), 'NonRetriableError false'],
    [ofItem('INVALID_CONFIG'), 'ProtocolError false INVALID_CONFIG 40'],
    [ofItem('REQUEST_TIMED_OUT'), 'RequestTimeoutError true'],
    [new KafkaError(ErrorCode.REQUEST_TIMED_OUT, { cause }), 'NumberOfRetriesExceeded false'],
    [failure('BROKER_NOT_AVAILABLE'), 'ConnectionError true'],
    [new KafkaError(ErrorCode.NETWORK_EXCEPTION, { cause: closed }), 'ConnectionError true ECONNRESET'],
    [new KafkaError(ErrorCode.NETWORK_EXCEPTION, { message: 'read ECONNRESET' }), 'ConnectionError true ECONNRESET'],
    [failure('UNSUPPORTED_SASL_MECHANISM'), 'SASLAuthenticationError false'],
    [own('SASL_LOGIN_FAILED'), 'SASLAuthenticationError false'],
    [own('CLIENT_CLOSED'), 'NonRetriableError false'],
    [own('WAKEUP', true), 'Error true']
  ]) {
    const { name, retriable, type, code } = toKafkaJSError(error) as Error & Record<string, unknown>
    assert.equal([name, retriable, type ?? [], code ?? []].flat().join(' '), `KafkaJS${expected}`)
  }
  const bug = new TypeError()
  assert.equal(toKafkaJSError(bug), bug)
})
