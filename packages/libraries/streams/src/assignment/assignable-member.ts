// The properties of a group member that the task assignor uses.
import type { TaskId } from '../processor/task-id.ts'

export interface AssignableMember {
  readonly id: string
  readonly processId: string
  /** The current tasks of the member. */
  readonly owned: ReadonlySet<TaskId>
  /** The tasks for which the member's process has local state. */
  readonly state: ReadonlySet<TaskId>
  /** The `client.rack` of the member's instance. */
  readonly rack?: string
  readonly clientTags?: ReadonlyMap<string, string>
}
