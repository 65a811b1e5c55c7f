// One broker leads many partitions that a second one follows, and no client is connected: the cost of partitions that
// do nothing.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '../../packages/client/src/index.ts'
import { serverJavaFlags } from '../../test/interop/support/brokers.ts'
import { ProcessCluster } from '../../test/interop/support/cluster.ts'
import { cpuSeconds, residentMegabytes, type Scenario } from '../support.ts'

const LEADER = 2
const FOLLOWER = 3
const TOPIC_PARTITIONS = 1000
/** Descriptors of a broker for its jars, sockets and metadata. */
const OTHER_FILES = 1000
/** So many partitions nearly fill the usual heap of 1 GB. */
const JAVA_FLAGS = [...serverJavaFlags, '-Xmx4g']

/**
 * Apache Kafka keeps a file open for each partition, so a low limit of the machine lowers the number for both brokers.
 */
function partitionsMax(): number {
  const limit = Number(/^Max open files\s+\S+\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1])
  return Math.min(20_000, (limit || Infinity) - OTHER_FILES)
}

/** Returns when every partition has a record on both brokers. */
async function fill(cluster: ProcessCluster, topics: number): Promise<void> {
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const producer = kafka.producer()
  const indexes = Array.from({ length: TOPIC_PARTITIONS }, (_, index) => index)
  const replicasAssignments = Object.fromEntries(indexes.map((index) => [index, [LEADER, FOLLOWER]]))
  for (let number = 0; number < topics; number++) {
    const topic = `idle-${number}`
    await kafka.admin().createTopics([{ name: topic, replicasAssignments }])
    await Promise.all(indexes.map((partition) => producer.send({ topic, partition, value: 'x' })))
  }
}

export const idleLeaderScenario: Scenario = {
  name: 'idle leader of up to 20,000 replicated partitions (Apache Kafka with a heap of 4 GB)',
  async run(kind, quick) {
    const topics = quick ? 2 : Math.floor(partitionsMax() / TOPIC_PARTITIONS)
    const nodes = (['controller', 'broker', 'broker'] as const).map((roles) => ({ kind, roles }))
    // A broker that creates thousands of logs on a busy machine is late with its heartbeats, and has to stay the
    // leader.
    const overrides = { 'broker.session.timeout.ms': '60000' }
    await using cluster = await ProcessCluster.start(nodes, overrides, { javaFlags: JAVA_FLAGS })
    await fill(cluster, topics)
    await sleep(quick ? 5000 : 30_000)
    const [leader, follower] = [LEADER, FOLLOWER].map((id) => cluster.node(id).pid)
    const before = { leader: cpuSeconds(leader), follower: cpuSeconds(follower) }
    // A minute includes the checkpoints of both brokers.
    const seconds = quick ? 10 : 60
    await sleep(seconds * 1000)
    return {
      partitions: topics * TOPIC_PARTITIONS,
      leaderCores: (cpuSeconds(leader) - before.leader) / seconds,
      followerCores: (cpuSeconds(follower) - before.follower) / seconds,
      leaderMegabytes: residentMegabytes(leader),
      followerMegabytes: residentMegabytes(follower)
    }
  }
}
