// Small transactions of one producer, one after the other: a record, then the commit. Uses raw protocol requests, so
// that only the broker is measured.
import {
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode,
  encodeBatch,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  InitProducerIdRequest,
  InitProducerIdResponse
} from '@odradek/protocol'
import { produce, RawClient } from '../../test/interop/support/raw-client.ts'
import { apacheTool, createTopic, type Scenario, withBroker } from '../support.ts'

const COUNT = 1_000

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** Tries again while the coordinator loads or the transaction before is being completed, as clients do. */
async function settled<T>(call: () => Promise<T>, codeOf: (response: T) => number): Promise<T> {
  const passing: readonly number[] = [
    ErrorCode.CONCURRENT_TRANSACTIONS,
    ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR
  ]
  for (;;) {
    const response = await call()
    const code = codeOf(response)
    if (code === ErrorCode.NONE) return response
    if (!passing.includes(code)) throw new Error(`a transaction failed with error ${code}`)
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
}

async function commitOne(client: RawClient, producer: Identity): Promise<Identity> {
  const { producerId, producerEpoch } = producer
  const options = { producerId, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: Date.now() }
  const records = encodeBatch({ ...options, records: [{ value: 'x'.repeat(100) }] })
  await settled(
    () => produce(client, 'small', records, { transactionalId: 'bench' }),
    ({ errorCode }) => errorCode
  )
  const body = { transactionalId: 'bench', producerId, producerEpoch, committed: true }
  return await settled(
    () => client.call(EndTxnRequest, EndTxnResponse, 5, body),
    ({ errorCode }) => errorCode
  )
}

const small: Scenario = {
  name: `${COUNT} small transactions of one producer, raw protocol`,
  run: (kind) =>
    withBroker(kind, {}, async (broker) => {
      await createTopic(broker, 'small', 1)
      const client = await RawClient.connect(broker.port, { answerTimeoutMs: 60_000 })
      await settled(
        () =>
          client.call(FindCoordinatorRequest, FindCoordinatorResponse, 4, { keyType: 1, coordinatorKeys: ['bench'] }),
        ({ coordinators }) => coordinators[0].errorCode
      )
      let producer: Identity = await settled(
        () =>
          client.call(InitProducerIdRequest, InitProducerIdResponse, 5, {
            transactionalId: 'bench',
            transactionTimeoutMs: 60_000
          }),
        ({ errorCode }) => errorCode
      )
      // The first round is a warm-up, so that JIT compilation is not measured.
      for (let round = 0; round < COUNT; round++) producer = await commitOne(client, producer)
      const times: number[] = []
      for (let round = 0; round < COUNT; round++) {
        const began = performance.now()
        producer = await commitOne(client, producer)
        times.push(performance.now() - began)
      }
      client.close()
      times.sort((a, b) => a - b)
      return { p50Ms: times[COUNT / 2], p99Ms: times[Math.floor(COUNT * 0.99)] }
    })
}

const throughput: Scenario = {
  name: 'produce Java 1000 B in transactions of 100 ms, 4 partitions',
  run: (kind, quick) =>
    withBroker(kind, {}, async (broker) => {
      await createTopic(broker, 'load', 4)
      const records = quick ? 50_000 : 300_000
      const connection = ['--bootstrap-server', broker.bootstrapServers, '--topic', 'load']
      const load = ['--num-records', String(records), '--record-size', '1000', '--throughput', '-1']
      const transactions = ['--transactional-id', 'perf', '--transaction-duration-ms', '100']
      const result = await apacheTool('org.apache.kafka.tools.ProducerPerformance', [
        ...connection,
        ...load,
        ...transactions
      ])
      const rates = [...result.matchAll(/([\d.]+) records\/sec/g)]
      return { megabytesPerSecond: Number(rates[rates.length - 1][1]) / 1_000 }
    })
}

export const transactionScenarios: Scenario[] = [small, throughput]
