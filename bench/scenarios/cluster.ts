// Three nodes, each a broker and a controller: the cost of a record that all of them store, and the waiting time of
// clients when one of them fails.
import { rmSync } from 'node:fs'

import { type Admin, Kafka } from '../../packages/client/src/index.ts'
import {
  type BrokerKind,
  freePort,
  serverJavaFlags,
  startBroker,
  temporaryDir
} from '../../test/interop/support/brokers.ts'
import { ProcessCluster } from '../../test/interop/support/cluster.ts'
import {
  answersApiVersions,
  createReadyTopic,
  createTopic,
  librdkafka,
  librdkafkaLatency,
  residentMegabytes,
  type Scenario
} from '../support.ts'

const settle = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const SESSION_MS = 3000
const TOPIC = 'replicated'

async function withCluster<T>(
  kind: BrokerKind,
  body: (cluster: ProcessCluster) => Promise<T>,
  onSpawn?: () => void
): Promise<T> {
  const overrides = { 'broker.session.timeout.ms': String(SESSION_MS), 'broker.heartbeat.interval.ms': '1000' }
  await using cluster = await ProcessCluster.start([{ kind }, { kind }, { kind }], overrides, {
    javaFlags: serverJavaFlags,
    onSpawn
  })
  return await body(cluster)
}

const sumOf = (cluster: ProcessCluster, of: (pid: number) => number): number =>
  cluster.ids.reduce((sum, id) => sum + of(cluster.node(id).pid), 0)

const latency: Scenario = {
  name: 'cluster of three: latency, acks=all, 3 replicas, one record at a time (librdkafka)',
  run: (kind, quick) =>
    withCluster(kind, async (cluster) => {
      await createTopic(cluster, TOPIC, 1)
      return {
        ...(await librdkafkaLatency(cluster, {
          topic: TOPIC,
          records: quick ? 1000 : 20_000,
          size: 100,
          warmup: quick ? 200 : 2000
        }))
      }
    })
}

/** The longest pause between two records of one partition around `event`, in seconds. */
async function pauseOf(kafka: Kafka, event: () => Promise<unknown>): Promise<number> {
  await using producer = kafka.producer({ lingerMs: 0 })
  const send = () => producer.send({ topic: TOPIC, partition: 0, value: 'x' })
  for (let sent = 0; sent < 20; sent++) await send()
  let last = performance.now()
  let longest = 0
  let isOver = false
  const ending = event().then(() => {
    isOver = true
  })
  for (let after = 0; after < 50; after += isOver ? 1 : 0) {
    await send()
    const now = performance.now()
    longest = Math.max(longest, now - last)
    last = now
  }
  await ending
  return longest / 1000
}

async function leaderOf(admin: Admin): Promise<number> {
  for (;;) {
    const leader = (await admin.describeTopics([TOPIC])).get(TOPIC)?.partitions[0]?.leader
    if (leader !== undefined) return leader.id
    await settle(100)
  }
}

async function untilInSync(admin: Admin): Promise<void> {
  while (((await admin.describeTopics([TOPIC])).get(TOPIC)?.partitions ?? []).some(({ isr }) => isr.length < 3))
    await settle(100)
}

/** Repeats the failure many times; the node returns after each. */
async function pauses(
  cluster: ProcessCluster,
  rounds: number,
  round: (kafka: Kafka, admin: Admin) => Promise<{ gone: number; seconds: number }>
) {
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const admin = kafka.admin()
  await createTopic(cluster, TOPIC, 1)
  const seconds: number[] = []
  for (let index = 0; index < rounds; index++) {
    await untilInSync(admin)
    const outcome = await round(kafka, admin)
    seconds.push(outcome.seconds)
    await cluster.startNode(outcome.gone)
  }
  seconds.sort((a, b) => a - b)
  return {
    p50Seconds: seconds[Math.floor(seconds.length / 2)],
    p99Seconds: seconds[Math.ceil(seconds.length * 0.99) - 1]
  }
}

const killed: Scenario = {
  name: `cluster of three: leader killed, pause of a producer (session ${SESSION_MS / 1000} s)`,
  targets: { p99Seconds: { absoluteAtMost: SESSION_MS / 1000 + 1 } },
  run: (kind, quick) =>
    withCluster(kind, (cluster) =>
      pauses(cluster, quick ? 2 : 50, async (kafka, admin) => {
        const gone = await leaderOf(admin)
        return { gone, seconds: await pauseOf(kafka, () => cluster.kill(gone)) }
      })
    )
}

const stopped: Scenario = {
  name: 'cluster of three: leader stopped, pause of a producer',
  targets: { p99Seconds: { absoluteAtMost: 0.3 } },
  run: (kind, quick) =>
    withCluster(kind, (cluster) =>
      pauses(cluster, quick ? 2 : 50, async (kafka, admin) => {
        const gone = await leaderOf(admin)
        return { gone, seconds: await pauseOf(kafka, () => cluster.stop(gone)) }
      })
    )
}

const controller: Scenario = {
  name: 'cluster of three: active controller killed, pause of metadata writes',
  targets: { p99Seconds: { absoluteAtMost: 2.5 } },
  run: (kind, quick) =>
    withCluster(kind, (cluster) =>
      pauses(cluster, quick ? 2 : 50, async (_, admin) => {
        const { leaderId: gone } = await admin.describeMetadataQuorum()
        const [other] = cluster.ids.filter((id) => id !== gone)
        await using kafka = new Kafka({ brokers: cluster.node(other).bootstrapServers })
        const write = kafka.admin()
        await write.listTopics()
        await cluster.kill(gone)
        const began = performance.now()
        await write.incrementalAlterConfigs([
          { type: 'TOPIC', name: TOPIC, ops: [{ name: 'retention.ms', value: `${86_400_000 + Math.floor(began)}` }] }
        ])
        return { gone, seconds: (performance.now() - began) / 1000 }
      })
    )
}

const restart: Scenario = {
  name: 'cluster of three: restart of a broker with 1,000 partitions',
  targets: { cleanSeconds: { absoluteAtMost: 2 } },
  run: (kind, quick) => {
    let spawned = 0
    const body = async (cluster: ProcessCluster) => {
      const partitions = quick ? 100 : 1000
      await createReadyTopic(cluster, TOPIC, partitions)
      await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
      const producer = kafka.producer()
      await Promise.all(
        Array.from({ length: partitions }, (_, partition) => producer.send({ topic: TOPIC, partition, value: 'x' }))
      )
      const again = async (end: () => Promise<unknown>): Promise<number> => {
        await untilInSync(kafka.admin())
        await end()
        await cluster.startNode(3)
        return (performance.now() - spawned) / 1000
      }
      return { cleanSeconds: await again(() => cluster.stop(3)), killedSeconds: await again(() => cluster.kill(3)) }
    }
    return withCluster(kind, body, () => {
      spawned = performance.now()
    })
  }
}

const recovery: Scenario = {
  name: 'restart of a killed broker with 10 GiB of records',
  targets: { seconds: { absoluteAtMost: 20 } },
  run: async (kind, quick) => {
    const dataDir = temporaryDir('recovery')
    try {
      const port = await freePort()
      const broker = await startBroker({ kind, dataDir, port, javaFlags: serverJavaFlags })
      const records = quick ? 100_000 : 10_737_418
      await createTopic(broker, TOPIC, 4)
      await librdkafka('produce', broker, { topic: TOPIC, records, size: 1000, last: 'all' })
      await broker.kill()
      let spawned = 0
      await using again = await startBroker({
        kind,
        dataDir,
        port,
        javaFlags: serverJavaFlags,
        onSpawn: () => {
          spawned = performance.now()
        }
      })
      while (!(await answersApiVersions(port))) if (again.exited) throw new Error(again.output())
      return { seconds: (performance.now() - spawned) / 1000 }
    } finally {
      rmSync(dataDir, { recursive: true, force: true })
    }
  }
}

const memory: Scenario = {
  name: 'cluster of three: resident memory of all, idle',
  targets: { megabytes: { absoluteAtMost: 270 } },
  run: (kind, quick) =>
    withCluster(kind, async (cluster) => {
      await settle(quick ? 1000 : 15_000)
      return { megabytes: sumOf(cluster, residentMegabytes) }
    })
}

export const clusterScenarios: readonly Scenario[] = [latency, killed, stopped, controller, restart, recovery, memory]
