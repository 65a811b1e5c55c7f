// A producer on scripted brokers, whose requests wait for the test.
import type { TestContext } from 'node:test'
import type { ProducerOptions } from '../../src/index.ts'
import { type Code, producedBatch, refusal, ScriptedBrokers, TOPIC_ID, watch } from './scripted-brokers.ts'

export const DELIVERY_MS = 5000

/** The broker has acknowledged the sequence 0 of partition 0. */
export async function start(t: TestContext, options: ProducerOptions = {}, producerEpoch = 0) {
  const brokers = new ScriptedBrokers(t)
  const producer = brokers
    .kafka()
    .producer({ lingerMs: 0, requestTimeoutMs: 1000, deliveryTimeoutMs: DELIVERY_MS, ...options })
  const results: { state: string; value?: { offset: number } }[] = []
  const send = async (count = 1, partition = 0) => {
    for (let at = 0; at < count; at++) results.push(watch(producer.send('a', { partition, value: 'v' })))
    await brokers.advance(0)
  }
  const respond = (code: Code = 'NONE', more = {}) =>
    brokers.respond('Produce', {
      responses: [{ topicId: TOPIC_ID, partitionResponses: [{ ...refusal(code), logStartOffset: 0, ...more }] }]
    })
  await send()
  await brokers.advance(Number(options.lingerMs ?? 0))
  if (options.enableIdempotence !== false) await brokers.respond('InitProducerId', { producerId: 7, producerEpoch })
  await respond()
  results.length = 0
  return {
    brokers,
    producer,
    send,
    respond,
    /** The offset, the error or `pending` for each later record. */
    results: () => results.map(({ state, value }) => value?.offset ?? state).join(' '),
    /** The epoch and the sequence of each batch without a response. */
    inFlight: () =>
      brokers
        .requests('Produce')
        .filter(({ isOpen }) => isOpen)
        .map(({ body }) => {
          const batch = producedBatch(body)
          batch.ensureValid()
          return `${batch.producerEpoch}:${batch.baseSequence}`
        })
        .join(' ')
  }
}
