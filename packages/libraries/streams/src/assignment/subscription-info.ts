// The subscription that each member sends to the group leader, in the format of Java's SubscriptionInfo.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import { SubscriptionInfoData } from '@odradek/protocol'
import type { TaskId } from '../processor/task-id.ts'

export const LATEST_VERSION = 11

/** The sentinel that a member reports instead of the offset sum for a task that it is running. */
export const RUNNING_TASK_OFFSET = -2
const UNKNOWN_SUM = -3

export interface SubscriptionInfo {
  readonly version: number
  readonly latestSupportedVersion: number
  /** Identifies the instance: all its threads share it. */
  readonly processId: Uuid
  /** The `host:port` at which the instance serves interactive queries. */
  readonly userEndPoint: string | undefined
  /** For each task with local state, the sum of its changelog offsets. */
  readonly taskOffsetSums: ReadonlyMap<TaskId, number>
  /** A counter that makes each subscription differ from the previous one, so that rejoining triggers a rebalance. */
  readonly uniqueField: number
  readonly errorCode: number
  readonly clientTags: ReadonlyMap<string, string>
}

export function formatTaskId(subtopology: number, partition: number): TaskId {
  return `${subtopology}_${partition}`
}

export function parseTaskId(task: TaskId): { topicGroupId: number; partition: number } {
  const [topicGroupId, partition] = task.split('_').map(Number)
  return { topicGroupId, partition }
}

export function encodeSubscriptionInfo(info: SubscriptionInfo): Buffer {
  const { version, userEndPoint, latestSupportedVersion, clientTags } = info
  return SubscriptionInfoData.encode(
    {
      version,
      processId: info.processId,
      ...(version >= 2 && { userEndPoint: Buffer.from(userEndPoint ?? '') }),
      ...(version >= 3 && { latestSupportedVersion }),
      ...(version >= 8 && { uniqueField: info.uniqueField }),
      ...(version >= 9 && { errorCode: info.errorCode }),
      ...(version >= 11 && {
        clientTags: [...clientTags].map(([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value) }))
      }),
      ...encodeTasks(info)
    },
    version
  )
}

function encodeTasks({ version, taskOffsetSums }: SubscriptionInfo) {
  const sums = [...taskOffsetSums].map(([task, offsetSum]) => ({ ...parseTaskId(task), offsetSum }))
  if (version >= 10) return { taskOffsetSums: sums.map((each) => ({ ...each, namedTopology: null })) }
  if (version < 7) {
    const tasks = (isActive: boolean) =>
      sums.filter(({ offsetSum }) => (offsetSum === RUNNING_TASK_OFFSET) === isActive)
    const ids = (chosen: typeof sums) => chosen.map(({ topicGroupId, partition }) => ({ topicGroupId, partition }))
    return { prevTasks: ids(tasks(true)), standbyTasks: ids(tasks(false)) }
  }
  const groups = Map.groupBy(sums, ({ topicGroupId }) => topicGroupId)
  return {
    taskOffsetSums: [...groups].map(([topicGroupId, partitions]) => ({
      topicGroupId,
      partitionToOffsetSum: partitions.map(({ partition, offsetSum }) => ({ partition, offsetSum }))
    }))
  }
}

/** Reads only the version numbers from a subscription whose version is newer than LATEST_VERSION. */
export function decodeSubscriptionInfo(bytes: Buffer): SubscriptionInfo {
  const version = bytes.readInt32BE(0)
  const nothing = {
    userEndPoint: undefined,
    taskOffsetSums: new Map(),
    uniqueField: 0,
    errorCode: 0,
    clientTags: new Map()
  }
  if (version > LATEST_VERSION)
    return { ...nothing, version, latestSupportedVersion: bytes.readInt32BE(4), processId: ZERO_UUID }
  const data = SubscriptionInfoData.decode(bytes, version)
  return {
    version,
    latestSupportedVersion: data.latestSupportedVersion,
    processId: data.processId,
    userEndPoint: data.userEndPoint.length === 0 ? undefined : String(data.userEndPoint),
    taskOffsetSums: decodeTasks(data),
    uniqueField: data.uniqueField,
    errorCode: data.errorCode,
    clientTags: new Map(data.clientTags.map(({ key, value }) => [String(key), String(value)]))
  }
}

function decodeTasks({ version, taskOffsetSums, prevTasks, standbyTasks }: SubscriptionInfoData): Map<TaskId, number> {
  if (version >= 10)
    return new Map(taskOffsetSums.map((each) => [formatTaskId(each.topicGroupId, each.partition), each.offsetSum]))
  if (version >= 7)
    return new Map(
      taskOffsetSums.flatMap(({ topicGroupId, partitionToOffsetSum }) =>
        partitionToOffsetSum.map(({ partition, offsetSum }): [TaskId, number] => [
          formatTaskId(topicGroupId, partition),
          offsetSum
        ])
      )
    )
  const tasks = (ids: typeof prevTasks, sum: number) =>
    ids.map((id): [TaskId, number] => [formatTaskId(id.topicGroupId, id.partition), sum])
  return new Map([...tasks(prevTasks, RUNNING_TASK_OFFSET), ...tasks(standbyTasks, UNKNOWN_SUM)])
}
