import { DescribeLogDirsRequest, DescribeLogDirsResponse, ErrorCode, type Input } from '@odradek/protocol'
import type { DirectoryInfo, PartitionLog } from '@odradek/storage'
import { DESCRIBE, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { isCordoned } from '../lifecycle/cordoned.ts'
import { defineHandler } from '../request/handler.ts'

type Result = Input<DescribeLogDirsResponse['results'][number]>

export const describeLogDirsHandler = defineHandler<BrokerContext, DescribeLogDirsRequest, DescribeLogDirsResponse>(
  DescribeLogDirsRequest,
  DescribeLogDirsResponse,
  async (broker, request) => {
    const isAsked = createLogFilter(request)
    const futures = new Set(broker.logs.futures())
    const logs = Map.groupBy(
      [...requestedLogs(broker, request), ...futures.values().filter(isAsked)],
      (log) => log.directory.path
    )
    const directories = broker.logs.directories()
    return {
      errorCode: ErrorCode.NONE,
      results: await Promise.all(
        directories.map((info) => describe(broker, info, { logs: logs.get(info.path) ?? [], futures }))
      )
    }
  },
  { access: needsCluster(DESCRIBE) }
)

function requestedLogs({ logs }: BrokerContext, { topics }: DescribeLogDirsRequest): Iterable<PartitionLog> {
  if (topics === null) return logs.logs()
  return new Set(
    topics.flatMap(({ topic, partitions }) => partitions.flatMap((partition) => logs.get({ topic, partition }) ?? []))
  )
}

function createLogFilter({ topics }: DescribeLogDirsRequest): (log: PartitionLog) => boolean {
  if (topics === null) return () => true
  const asked = new Set(
    topics.flatMap(({ topic, partitions }) => partitions.map((partition) => `${topic}-${partition}`))
  )
  const names = new Set(topics.map(({ topic }) => topic))
  return ({ topicPartition: { topic, partition } }) => names.has(topic) && asked.has(`${topic}-${partition}`)
}

interface Found {
  readonly logs: readonly PartitionLog[]
  /** Copies of logs that are being moved. */
  readonly futures: ReadonlySet<PartitionLog>
}

async function describe(broker: BrokerContext, info: DirectoryInfo, { logs, futures }: Found): Promise<Result> {
  const logDir = info.path
  if (info.isOffline) return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir, topics: [] }
  if (info.isStalled) return { errorCode: ErrorCode.REQUEST_TIMED_OUT, logDir, topics: [] }
  const byTopic = Map.groupBy(logs, (log) => log.topicPartition.topic)
  const topics = Array.from(byTopic, ([name, partitions]) => ({
    name,
    partitions: partitions.map((log) => describeLog(broker, log, futures.has(log)))
  }))
  const hasCordons = broker.image.metadataVersion.cordonedLogDirs
  try {
    const { freeBytes, totalBytes } = await broker.logs.space(logDir)
    return {
      errorCode: ErrorCode.NONE,
      logDir,
      topics,
      totalBytes,
      usableBytes: freeBytes,
      isCordoned: info.isReadOnly || (hasCordons && isCordoned(broker.config, logDir))
    }
  } catch (error) {
    broker.world.logger.log('ERROR', 'kafka.server.ReplicaManager', `The space of ${logDir} could not be read`, error)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir, topics: [] }
  }
}

/** Describes a log. The lag of a move is its distance to the original, and that of a second copy its distance to the leader. */
function describeLog(broker: BrokerContext, log: PartitionLog, isFutureKey: boolean) {
  const { topic, partition } = log.topicPartition
  const end = isFutureKey ? (broker.logs.get({ topic, partition })?.logEndOffset ?? log.logEndOffset) : log.logEndOffset
  const replica = isFutureKey ? undefined : broker.replicas.get(topic, partition)
  // A running copy never reports 0, which is the lag of every other current log.
  const copyLag = replica?.recopy?.target === undefined ? 0 : Math.max(1, replica.followerLag)
  return {
    partitionIndex: partition,
    partitionSize: log.sizeInBytes,
    offsetLag: Math.max(copyLag, end - log.logEndOffset),
    isFutureKey
  }
}
