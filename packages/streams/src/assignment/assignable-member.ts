// What the assignment of tasks knows about a member of the group.
import type { TaskId } from '../processor/task-id.ts'

export interface AssignableMember {
  readonly id: string
  readonly processId: string
  /** The current tasks of the member. */
  readonly owned: ReadonlySet<TaskId>
  /** Tasks whose state exists in the process of the member. */
  readonly state: ReadonlySet<TaskId>
  /** `client.rack` of its instance. */
  readonly rack?: string
  readonly clientTags?: ReadonlyMap<string, string>
}
