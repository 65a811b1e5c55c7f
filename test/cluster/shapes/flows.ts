// The clients of a scenario. Each flow repeats one step, and records when the step succeeds.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { sleep } from '@odradek/world'
import { attempt } from '../loads/clients.ts'
import { PlainProducer } from './plain-producer.ts'
import { range, type TopicShape } from './scenario.ts'
import { CLIENT_HOST, type ShapedCluster } from './shaped-cluster.ts'

export const PAUSE_MS = 500

export interface Flow {
  readonly name: string
  /** The times of the successful steps. A write that was lost afterwards is removed. */
  readonly successes: { readonly atMs: number; readonly offset: number }[]
  /** The acknowledged writes whose offsets were used again. */
  lostCount: number
  /** Only for a producer. */
  readonly target?: { readonly topic: string; readonly partition: number; readonly shape: TopicShape }
}

/** Starts one producer for each partition, so that no partition waits behind another. */
export function startFlows(cluster: ShapedCluster): Flow[] {
  const { topics, application } = cluster.scenario
  const producers = topics.flatMap((shape, index) =>
    shape.replicas.map((_, partition) => startProducer(cluster, { topic: `t${index}`, partition, shape }))
  )
  return application === undefined ? producers : [...producers, startApplication(cluster, application)]
}

function repeat({ sim }: ShapedCluster, step: (count: number) => Promise<unknown>): void {
  const run = async (): Promise<void> => {
    for (let count = 0; ; count++) {
      await attempt(step(count))
      await sleep(sim.node(CLIENT_HOST).world, PAUSE_MS)
    }
  }
  run().catch((error) => sim.fail(error))
}

function connect({ sim, brokers }: ShapedCluster): Kafka {
  return new Kafka({ brokers, world: sim.node(CLIENT_HOST).world })
}

function startProducer(cluster: ShapedCluster, target: NonNullable<Flow['target']>): Flow {
  const { sim, scenario } = cluster
  const { topic, partition, shape } = target
  const { acks } = shape
  const flow: Flow = { name: `${topic}-${partition}`, successes: [], lostCount: 0, target }

  const producer =
    shape.client === 'plain'
      ? new PlainProducer(sim.node(CLIENT_HOST).world, { topic, partition, acks, brokerIds: range(scenario.brokers) })
      : connect(cluster).producer({ acks, enableIdempotence: acks === -1, lingerMs: 0 })
  const send = async (value: string): Promise<number> =>
    producer instanceof PlainProducer ? producer.send(value) : (await producer.send(topic, { partition, value })).offset

  repeat(cluster, async (count) => {
    const offset = await send(String(count))
    const isReused = (): boolean => offset <= (flow.successes.at(-1)?.offset ?? -1)
    if (acks === -1) {
      assert.ok(!isReused(), `D1: record ${count} of ${flow.name} was acknowledged with the earlier offset ${offset}`)
      cluster.oracle(topic, partition).assertCommitted(offset + 1, `D1: ${flow.name} has acknowledged records`)
    }
    for (; isReused(); flow.lostCount++) flow.successes.pop()
    flow.successes.push({ atMs: sim.nowMs, offset })
  })
  return flow
}

/** Both applications use the first partition of the first topic. */
function startApplication(cluster: ShapedCluster, name: 'group' | 'transactions'): Flow {
  const flow: Flow = { name, successes: [], lostCount: 0 }
  const succeed = (): void => void flow.successes.push({ atMs: cluster.sim.nowMs, offset: -1 })
  const kafka = connect(cluster)

  if (name === 'transactions') {
    const producer = kafka.producer({ transactionalId: 'shop', lingerMs: 0 })
    const send = () => producer.transaction((each) => each.send('t0', { partition: 0, value: 'order' }))
    repeat(cluster, () => send().then(succeed))
    return flow
  }

  const consumer = kafka.consumer({ groupId: 'shop', autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe(['t0'])
  repeat(cluster, async () => {
    const records = (await consumer.poll({ timeoutMs: 1000 })).toArray()
    for (const { partition, offset } of records) {
      cluster.oracle('t0', partition).assertCommitted(offset + 1, 'R1: the group has read records')
    }
    if (records.length > 0) await consumer.commitSync().then(succeed)
  })
  return flow
}
