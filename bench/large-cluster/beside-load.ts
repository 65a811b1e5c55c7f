// How long hundreds of simultaneous callers wait for each kind of large request while producers saturate the node.
// With a second checkout, both nodes run, and their measurements alternate.
import { once } from 'node:events'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { atMost } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { median } from '../support.ts'
import { BUILD_ROWS } from './build-rows.ts'
import { Cluster, PARTITIONS_PER_TOPIC } from './cluster.ts'
import { type Api, Connection, encodeRequest, type Request, range } from './connection.ts'
import { FullLoad, openCountingSocket } from './full-load.ts'
import { joinGroups } from './group-rows.ts'
import { ANY_ACL } from './request-rows.ts'
import { type Figures, measure } from './row.ts'

const CALLERS = 200
const ROUNDS = 3
/** A row that has taken this long is not repeated. */
const ROW_MS = 6000
const RATIO_MAX = 2
/** Each list is a little above the size from which it is sliced, where queueing costs the most beside the work. */
const ITEMS = 6000
const SIZE = {
  brokers: 10,
  topics: ITEMS / PARTITIONS_PER_TOPIC,
  localPartitions: 200,
  acls: ITEMS,
  users: ITEMS,
  groups: 0,
  members: 30,
  subscribedTopics: ITEMS / PARTITIONS_PER_TOPIC
}
const NAMED_TOPICS = 105

interface Kind {
  readonly name: string
  encode(cluster: Cluster): Buffer
  /** Fails if the response has an error, because the measured responses are not decoded. */
  check(cluster: Cluster): Promise<unknown>
}

function kind<Name extends Api>(
  [api, version]: [Name, number],
  subject: string,
  body: (cluster: Cluster) => Request<Name>,
  expectedErrors?: readonly number[]
): Kind {
  return {
    name: `${api} of ${subject}`,
    encode: (cluster) => encodeRequest(api, version, body(cluster)),
    check: (cluster) => cluster.broker.call(api, version, body(cluster), expectedErrors)
  }
}

const named = ({ topics }: Cluster): string[] => topics.slice(0, NAMED_TOPICS)
const indexes = range(PARTITIONS_PER_TOPIC)

const KINDS: readonly Kind[] = [
  kind(['Metadata', 12], 'all topics', () => ({ topics: null })),
  kind(['OffsetFetch', 8], "a group's offsets", () => ({ groups: [{ groupId: 'wide', topics: null }] })),
  kind(['ListGroups', 5], 'all groups', () => ({})),
  kind(['ConsumerGroupDescribe', 0], 'one group', () => ({ groupIds: ['consumer'] })),
  kind(['ShareGroupDescribe', 1], 'one group', () => ({ groupIds: ['share'] })),
  kind(['DescribeAcls', 3], 'all ACLs', () => ANY_ACL),
  kind(['DescribeClientQuotas', 1], 'all users', () => ({})),
  kind(['DescribeUserScramCredentials', 0], 'all users', () => ({ users: null })),
  // These requests are large themselves: a read in slices, a change, and a request that needs no permit.
  kind(['FindCoordinator', 4], '2,100 groups', () => ({ coordinatorKeys: range(2100).map(String) })),
  kind(['OffsetCommit', 9], '2,100 partitions', (cluster) => ({
    groupId: 'wide',
    topics: named(cluster).map((name) => ({ name, partitions: indexes.map((partitionIndex) => ({ partitionIndex })) }))
  })),
  kind(
    ['Fetch', 12],
    "2,100 of other brokers' partitions",
    (cluster) => ({
      topics: named(cluster).map((topic) => ({ topic, partitions: indexes.map((partition) => ({ partition })) }))
    }),
    [ErrorCode.NOT_LEADER_OR_FOLLOWER]
  )
]

async function build(checkout: string): Promise<Cluster> {
  const cluster = await Cluster.start('odradek', SIZE, checkout)
  try {
    for (const row of BUILD_ROWS) await (await row.prepare(cluster))()
    await cluster.commit('wide', cluster.topics)
    await Promise.all([joinGroups(cluster, ['consumer', 'share']), createSmallGroups(cluster)])
    return cluster
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
}

async function createSmallGroups(cluster: Cluster): Promise<void> {
  const topics = [{ name: cluster.topics[0], partitions: [{ partitionIndex: 0 }] }]
  await atMost(20, range(20), async (worker) => {
    using connection = await Connection.open(cluster.ports.broker)
    for (let index = worker; index < ITEMS; index += 20)
      await connection.call('OffsetCommit', 9, { groupId: `application-${index}`, topics })
  })
}

interface Sample extends Figures {
  /** Until the last caller has its response. */
  readonly lastMs: number
  /** The produce requests that were served meanwhile. */
  readonly overtaking: number
}

async function sample(cluster: Cluster, { name, encode, check }: Kind): Promise<Sample> {
  await check(cluster)
  const request = encode(cluster)
  using resources = new DisposableStack()
  const callers = await Promise.all(range(CALLERS).map(() => openCountingSocket(cluster.ports.broker)))
  for (const socket of callers) resources.defer(() => socket.destroy())
  const load = resources.use(await FullLoad.start(cluster))

  let burst = { lastMs: 0, overtaking: 0 }
  const work = async (): Promise<void> => {
    const [startMs, served] = [performance.now(), load.served]
    for (const socket of callers) socket.write(request)
    await Promise.all(callers.map((socket) => once(socket, 'response')))
    burst = { lastMs: performance.now() - startMs, overtaking: load.served - served }
  }
  const figures = await measure(cluster, { name, growth: 10, isCompared: true, prepare: () => work })
  return { ...figures, ...burst }
}

const COLUMNS = {
  lastMs: 'last caller, ms',
  cpuMs: 'CPU, ms',
  overtaking: 'produce requests meanwhile',
  waitMs: "other's wait, ms",
  stallMs: 'stall, ms',
  heapMegabytes: 'heap, MB'
} as const

const toLine = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`

/** `samples` has a list for each checkout. */
function toRow(name: string, samples: readonly Sample[][]): string {
  const medians = (figure: keyof Sample) => samples.map((own) => median(own.map((each) => each[figure] ?? 0)))
  const cells = Object.keys(COLUMNS).map((figure) => {
    const [ours, theirs] = medians(figure as keyof Sample).map((value) => Math.round(value).toLocaleString('en-US'))
    return theirs === undefined ? ours : `${ours} (${theirs})`
  })
  const [ours, theirs] = medians('lastMs')
  const ratio = ours / theirs
  const verdict = theirs === undefined ? [] : [`${ratio.toFixed(2)}${ratio > RATIO_MAX ? ', missed' : ''}`]
  return toLine([name, ...cells, ...verdict])
}

/** Prints each row when it is complete. */
export async function measureBesideLoad(only: RegExp, against: string | undefined): Promise<void> {
  await using resources = new AsyncDisposableStack()
  const checkouts = [join(import.meta.dirname, '../..'), ...(against === undefined ? [] : [against])]
  const builds = checkouts.map(async (checkout) => resources.use(await build(checkout)))
  await Promise.allSettled(builds)
  const clusters = await Promise.all(builds)
  for (const cluster of clusters) {
    using _warmUp = await FullLoad.start(cluster)
    await setTimeout(1500)
  }

  const heads = ['request', ...Object.values(COLUMNS), ...(against === undefined ? [] : ['ratio of the last callers'])]
  const other = against === undefined ? '' : ` The figures of ${against} are in parentheses.`
  console.log(`${cpus()[0].model}, Node ${process.versions.node}, ${CALLERS} callers.${other}\n`)
  console.log(`${toLine(heads)}\n${'|---'.repeat(heads.length)}|`)
  for (const each of KINDS.filter(({ name }) => only.test(name))) {
    const samples = clusters.map((): Sample[] => [])
    const endMs = performance.now() + ROW_MS
    for (let round = 0; round < ROUNDS && performance.now() < endMs; round++) {
      for (const [index, cluster] of clusters.entries()) samples[index].push(await sample(cluster, each))
    }
    console.log(toRow(each.name, samples))
  }
}
