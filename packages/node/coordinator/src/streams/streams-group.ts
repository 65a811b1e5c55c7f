// A streams group (KIP-1071) as stored in the log: the topology of the application, its members, and the owners of the
// tasks. Timeline collections, changed only by replay.
import { type SnapshotRegistry, TimelineCell, TimelineMap } from '@odradek/base'
import type { StreamsGroupMetadataValue, StreamsGroupTopologyValue } from '@odradek/protocol'
import {
  type HeldPartitions,
  isReconciled,
  type MemberProgress,
  NEW_PROGRESS,
  type Partitions
} from '../consumer/member.ts'
import { AssignedGroup } from '../group/assigned-group.ts'
import { newStreamsMember, progressFrom, type StreamsMember } from './member.ts'
import { type StreamsGroupRecord, streamsRecord } from './records.ts'
import { NO_TASKS, parseSubtopologyId, parseTaskKind, TASK_KINDS, taskListKey, tasksFrom } from './tasks.ts'

export type StreamsGroupState = 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable'
export type AssignmentConfigs = NonNullable<StreamsGroupMetadataValue['lastAssignmentConfigs']>

/** The inputs of the group's epoch, in addition to the hash of its topics. */
interface Basis {
  /** The epoch of the topology whose topics exist; -1 while some are missing. */
  readonly validatedTopologyEpoch: number
  readonly assignmentConfigs: AssignmentConfigs
  /**
   * Apache Kafka's topology description plugin finds its stored data by these epochs, so each new group record
   * preserves them.
   */
  readonly descriptionEpochs: Partial<
    Pick<StreamsGroupMetadataValue, 'storedDescriptionTopologyEpoch' | 'failedDescriptionTopologyEpoch'>
  >
}

const NO_BASIS: Basis = { validatedTopologyEpoch: -1, assignmentConfigs: [], descriptionEpochs: {} }
const NO_MEMBERS: readonly string[] = []

export class StreamsGroup extends AssignedGroup<StreamsMember, Partitions> {
  readonly type = 'streams'
  readonly #topology: TimelineCell<StreamsGroupTopologyValue | undefined>
  readonly #basis: TimelineCell<Basis>
  /** Member ids by task. Standby and warm-up tasks can have several members. */
  readonly #holders: TimelineMap<string, readonly string[]>
  /** Member ids by instance id. */
  readonly #staticMembers: TimelineMap<string, string>

  constructor(registry: SnapshotRegistry, groupId: string) {
    super(registry, groupId)
    this.#topology = new TimelineCell(registry, undefined)
    this.#basis = new TimelineCell(registry, NO_BASIS)
    this.#holders = new TimelineMap(registry)
    this.#staticMembers = new TimelineMap(registry)
  }

  /** Undefined only while the group's first records are replayed. */
  get topology(): StreamsGroupTopologyValue | undefined {
    return this.#topology.get()
  }

  topologyAt(offset: number | undefined): StreamsGroupTopologyValue | undefined {
    return this.#topology.get(offset)
  }

  get basis(): Basis {
    return this.#basis.get()
  }

  stateAt(offset?: number): StreamsGroupState {
    if (this.isEmpty(offset)) return 'Empty'
    if (this.#topology.get(offset)?.epoch !== this.#basis.get(offset).validatedTopologyEpoch) return 'NotReady'
    const targetEpoch = this.targetEpochAt(offset)
    if (this.epochAt(offset) > targetEpoch) return 'Assigning'
    for (const member of this.members.values(offset)) {
      if (!isReconciled(member, targetEpoch)) return 'Reconciling'
    }
    return 'Stable'
  }

  staticMember(instanceId: string): StreamsMember | undefined {
    const memberId = this.#staticMembers.get(instanceId)
    return memberId === undefined ? undefined : this.members.get(memberId)
  }

  membersExcept(...memberIds: string[]): StreamsMember[] {
    return [...this.members.values()].filter(({ memberId }) => !memberIds.includes(memberId))
  }

  targetAssignment(memberId: string, offset?: number): Partitions {
    return this.targets.get(memberId, offset) ?? NO_TASKS
  }

  /**
   * An active task has one member at a time, and a process has one copy of a task's state: the previous owner of the
   * task, of any kind, has to release it first.
   */
  isTaken(key: string, partition: number, processId: string): boolean {
    const subtopologyId = parseSubtopologyId(key)
    if (parseTaskKind(key) === 'active' && this.#holders.has(taskKey(key, partition))) return true
    return TASK_KINDS.some((kind) =>
      (this.#holders.get(taskKey(taskListKey(kind, subtopologyId), partition)) ?? NO_MEMBERS).some(
        (memberId) => this.members.get(memberId)?.profile.processId === processId
      )
    )
  }

  replay(record: StreamsGroupRecord): void {
    const { of } = record
    switch (record.part) {
      case 'group': {
        if (record.value === null) break
        const { validatedTopologyEpoch, lastAssignmentConfigs } = record.value
        const { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch } = record.value
        this.replayEpoch(record.value)
        this.#basis.set({
          validatedTopologyEpoch,
          assignmentConfigs: lastAssignmentConfigs ?? [],
          descriptionEpochs: { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch }
        })
        break
      }
      case 'topology':
        this.#topology.set(record.value ?? undefined)
        break
      case 'member': {
        const member = this.members.get(of)
        // Earlier releases stored an empty instance id for dynamic members.
        const profile = record.value?.instanceId === '' ? { ...record.value, instanceId: null } : record.value
        this.#replayInstance(of, { before: member?.profile.instanceId ?? null, after: profile?.instanceId ?? null })
        if (profile !== null) this.members.set(of, { ...(member ?? newStreamsMember(of)), profile })
        else if (member !== undefined) {
          this.#release(member)
          this.members.delete(of)
        }
        break
      }
      case 'targetEpoch':
        this.replayTargetEpoch(record.value)
        break
      case 'target':
        if (record.value === null) this.targets.delete(of)
        else this.targets.set(of, tasksFrom(record.value))
        break
      case 'held':
        if (record.value !== null) this.#replayHeld(of, progressFrom(record.value))
        else if (this.members.has(of)) this.#replayHeld(of, NEW_PROGRESS)
    }
  }

  /** The records that delete the group, with its own record last. */
  tombstones(): StreamsGroupRecord[] {
    const { groupId } = this
    return [
      ...Array.from(this.members.keys(), (memberId) => memberTombstones(groupId, memberId)).flat(),
      streamsRecord('targetEpoch', groupId, '', null),
      streamsRecord('topology', groupId, '', null),
      streamsRecord('group', groupId, '', null)
    ]
  }

  #replayInstance(memberId: string, { before, after }: Record<'before' | 'after', string | null>): void {
    if (before !== null && this.#staticMembers.get(before) === memberId) this.#staticMembers.delete(before)
    if (after !== null) this.#staticMembers.set(after, memberId)
  }

  #replayHeld(memberId: string, progress: MemberProgress): void {
    // After compaction, the member's metadata record follows this record if the metadata has changed since.
    const member = this.members.get(memberId) ?? newStreamsMember(memberId)
    this.#release(member)
    this.members.set(memberId, { ...member, ...progress })
    this.#eachTask(progress, (key) => {
      const holders = this.#holders.get(key) ?? NO_MEMBERS
      if (!holders.includes(memberId)) this.#holders.set(key, [...holders, memberId])
    })
  }

  #release(member: StreamsMember): void {
    this.#eachTask(member, (key) => {
      const rest = (this.#holders.get(key) ?? NO_MEMBERS).filter((memberId) => memberId !== member.memberId)
      if (rest.length === 0) this.#holders.delete(key)
      else this.#holders.set(key, rest)
    })
  }

  #eachTask({ assigned, revoking }: MemberProgress, visit: (key: string) => void): void {
    const visitAll = (tasks: HeldPartitions): void => {
      for (const [key, partitions] of tasks) {
        for (const partition of partitions.keys()) visit(taskKey(key, partition))
      }
    }
    visitAll(assigned)
    visitAll(revoking)
  }
}

/** The records that remove a member from its group. */
export function memberTombstones(groupId: string, memberId: string): StreamsGroupRecord[] {
  return [
    streamsRecord('held', groupId, memberId, null),
    streamsRecord('target', groupId, memberId, null),
    streamsRecord('member', groupId, memberId, null)
  ]
}

function taskKey(key: string, partition: number): string {
  return `${key} ${partition}`
}
