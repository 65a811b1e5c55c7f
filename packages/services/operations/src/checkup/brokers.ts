// Checks for missing brokers, and for log directories that are offline, hang, or are full or nearly so.

import { formatAddress } from '@odradek/base'
import type { ClusterDescription, LogDirDescription, Node } from '@odradek/client'
import { coreNumber, machineId } from '@odradek/placement'
import type { TimerHandle } from '@odradek/world'
import type { Clients, Partition } from '../cluster/clients.ts'
import { findRunningBrokers, runningBrokerFindings } from './fenced-brokers.ts'
import { counted, createFinding, EXAMPLES_MAX, type Finding } from './finding.ts'
import type { OnUnchecked } from './unchecked.ts'

const GIB = 1024 ** 3
/** A disk is nearly full if both its free fraction and its free bytes are below these limits. */
const FREE_SHARE = 0.1
const FREE_BYTES = 20 * GIB

const LARGEST_TOPICS_MAX = 3
const CONNECT_MS = 5000
/** Once a broker has accepted, the others get time to resend a lost packet, plus several of its round trips. */
const STRAGGLER_MS = 2000
const STRAGGLER_ROUND_TRIPS = 10

/**
 * The brokers that do not accept a connection. The metadata lists a killed broker until its session expires, and a
 * request to it is retried for so long that a restart would hide the failure.
 */
export async function unreachableBrokers({ world }: Pick<Clients, 'world'>, nodes: readonly Node[]): Promise<number[]> {
  const startMs = world.clock.monotonicMs()
  const attempts = nodes.map(() => new AbortController())
  const cancel = (): void => {
    for (const attempt of attempts) attempt.abort()
  }
  let deadline: TimerHandle | undefined

  const tried = await Promise.allSettled(
    nodes.map(async ({ host, port }, index) => {
      const socket = await world.network.connect({ host, port, timeoutMs: CONNECT_MS, signal: attempts[index].signal })
      socket.destroy()
      const roundTripMs = world.clock.monotonicMs() - startMs
      deadline?.cancel()
      deadline = world.timers.schedule(STRAGGLER_MS + STRAGGLER_ROUND_TRIPS * roundTripMs, cancel)
    })
  )
  deadline?.cancel()
  return nodes.filter((_, index) => tried[index].status === 'rejected').map(({ id }) => id)
}

export function unreachableBrokerFindings(brokers: readonly (number | string)[], nodes: readonly Node[]): Finding[] {
  const ids = brokers.map(String)
  const addresses = nodes.filter(({ id }) => ids.includes(String(id))).map(formatAddress)
  return createFinding('brokers-silent', 'error', ids, () => ({
    what: `${counted(ids.length, 'broker does', 'brokers do')} not respond`,
    advice: `Check their processes and logs, and whether their advertised.listeners (${addresses.slice(0, EXAMPLES_MAX).join(', ')}) can be reached from here.`
  }))
}

/** The part of a cluster that responds to requests. */
export interface RespondingPart {
  /** Undefined when all brokers respond. */
  readonly brokerIds?: readonly number[]
  /** Partitions without a responding leader. */
  readonly unserved: readonly Partition[]
  readonly onUnchecked?: OnUnchecked
}

export async function brokerFindings(
  clients: Clients,
  nodes: ClusterDescription['nodes'],
  unreachable: readonly number[]
): Promise<Finding[]> {
  const { admin } = clients
  const fenced = nodes.filter(({ isFenced }) => isFenced)
  const running = await findRunningBrokers(clients, fenced)
  const down = fenced.map(({ id }) => id).filter((id) => !running.some((broker) => broker.id === id))
  const away = down.map(String)
  const present = nodes.filter(({ id, isFenced }) => !isFenced && !unreachable.includes(id)).map(({ id }) => id)
  // Requests only the directories, without their replicas.
  const { values, errors } = await admin.describeLogDirs(present, { topicPartitions: [] }).outcomes()
  for (const [, error] of errors) {
    if (error.code === 'CLUSTER_AUTHORIZATION_FAILED') throw error
  }
  // Some services do not describe their disks.
  const silent = [...errors].flatMap(([id, { code }]) => (code === 'UNSUPPORTED_VERSION' ? [] : id))
  const directories = [...values].flatMap(([id, found]) =>
    found.map((one) => ({ ...one, place: `broker ${id}: ${one.path}` }))
  )
  const hanging = directories.filter(({ error }) => error?.code === 'REQUEST_TIMED_OUT').map(({ place }) => place)
  const offline = directories
    .filter(({ error, place }) => error !== undefined && !hanging.includes(place))
    .map(({ place }) => place)
  const [exhausted, full] = [true, false].map((wanted) =>
    directories
      .filter((one) => isNearlyFull(one) && isFull(one) === wanted)
      .map((one) => `${one.place} (${free(one)} free)`)
  )
  const lowOnSpace = [...values].filter(([, found]) => found.some(isNearlyFull)).map(([id]) => Number(id))
  const largest = lowOnSpace.length === 0 ? '' : await describeLargestTopics(admin, lowOnSpace)
  return [
    ...createFinding('brokers-away', 'warning', away, () => ({
      what: `${counted(away.length, 'broker is', 'brokers are')} registered but down`,
      advice: downBrokerAdvice(nodes, down)
    })),
    ...runningBrokerFindings(running),
    ...unreachableBrokerFindings(silent, nodes),
    ...createFinding('log-directories-offline', 'error', offline, () => ({
      what: `${counted(offline.length, 'log directory is', 'log directories are')} offline: its replicas are not served`,
      advice:
        "Look for the disk's error in the broker's log, free space or repair or replace the disk, and start the broker again. A new disk first needs kafka-storage format --ignore-formatted; the broker prints the full command at startup."
    })),
    ...createFinding('log-directories-hanging', 'error', hanging, () => ({
      what: `${counted(hanging.length, 'log directory hangs', 'log directories hang')}: leadership moves to other replicas, and partitions without another replica are blocked`,
      advice:
        'Look at the disk (dmesg, iostat) or its network. The broker uses it again by itself when the pending writes complete.'
    })),
    ...createFinding('disks-full', 'error', exhausted, () => ({
      what: `${counted(exhausted.length, 'log directory is', 'log directories are')} full: writes fail for partitions that have no other in-sync replica`,
      advice: `Free some space or enlarge the disk, or lower the retention of large topics (${largest}). Odradek resumes by itself; Apache Kafka needs a restart.`
    })),
    ...createFinding('disks-nearly-full', 'warning', full, () => ({
      what: `${counted(full.length, 'log directory is', 'log directories are')} on a disk that is nearly full: a broker without free space refuses records`,
      advice: `Free some space, or lower retention.ms of large topics (${largest}).`
    }))
  ]
}

/** The topics that use the most space in the full or nearly full directories of these brokers. */
async function describeLargestTopics(admin: Clients['admin'], brokerIds: readonly number[]): Promise<string> {
  const { values } = await admin.describeLogDirs(brokerIds).outcomes()
  const sizes = new Map<string, number>()
  for (const { replicas } of [...values.values()].flat().filter(isNearlyFull)) {
    for (const { topic, size } of replicas.values()) sizes.set(topic, (sizes.get(topic) ?? 0) + size)
  }

  const largest = [...sizes].sort(([, a], [, b]) => b - a).slice(0, LARGEST_TOPICS_MAX)
  const described = largest.map(([topic, size]) => `${topic}: ${(size / 1024 ** 2).toFixed(1)} MiB`)
  return [...described, 'see kafka-log-dirs --describe'].join('; ')
}

/** Does not advise removing a node if only some of its per-core brokers are down. */
function downBrokerAdvice(brokers: readonly Node[], down: readonly number[]): string {
  const isDown = ({ id }: Node): boolean => down.includes(id)
  const nodes = [...Map.groupBy(brokers, ({ id }) => machineId(id))]
  const dead = nodes.find(([, cores]) => cores.every(isDown))
  const reduced = nodes.find(([, cores]) => cores.some(isDown) && !cores.every(isDown))

  const advice: string[] = []
  if (dead !== undefined) {
    const replace = `run odradek start --join BROKER --host NAME --replace ${dead[0]} on a new machine`
    const remove = `if the others can take its replicas: odradek node remove ${dead[0]}`
    advice.push(`Start them. For one that will not return, ${replace}, or ${remove}`)
  }
  if (reduced !== undefined) {
    const [nodeId, cores] = reduced
    const count = Math.max(...cores.map(({ id }) => coreNumber(id)))
    advice.push(`Node ${nodeId} runs without some of its cores: look at its log, or restart it with --cores ${count}.`)
  }
  return advice.join('. ')
}

function isNearlyFull({ totalBytes, usableBytes }: LogDirDescription): boolean {
  return totalBytes !== undefined && usableBytes !== undefined && isLow({ totalBytes, freeBytes: usableBytes })
}

/** A broker's default reserve of free space. With a larger reserve, the broker cordons the directory earlier. */
const RESERVE_BYTES = 64 * 1024 ** 2

const isFull = ({ totalBytes = 0, usableBytes = 0, isCordoned }: LogDirDescription): boolean =>
  isCordoned || usableBytes < Math.min(RESERVE_BYTES, totalBytes / 20)

export const isLow = ({
  totalBytes,
  freeBytes
}: {
  readonly totalBytes: number
  readonly freeBytes: number
}): boolean => totalBytes > 0 && freeBytes < totalBytes * FREE_SHARE && freeBytes < FREE_BYTES

const free = ({ usableBytes = 0 }: LogDirDescription): string => sizeText(usableBytes)

export const sizeText = (bytes: number): string =>
  bytes >= GIB ? `${(bytes / GIB).toFixed(1)} GiB` : `${Math.round(bytes / 1024 ** 2)} MiB`
