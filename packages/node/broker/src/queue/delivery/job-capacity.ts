// Shares the leader's table of held jobs, so that neither a bulk nor one group locks the others out.
import { findJobGroup } from '@odradek/protocol'

/** The largest number of held groups in a partition, about 85 MB of memory. */
export const HELD_GROUPS_MAX = 250_000

interface Admission {
  readonly capacity: number
  /** The unused part of the capacity. It is negative while jobs with a priority use their reserve. */
  readonly free: number
  readonly priority: number
  /** The number of jobs that the new job's group holds. 0 for a job without a group, and for a retry. */
  readonly groupSize: number
}

/** The last fifth is for groups with fewer than 1,000 of 250,000 jobs. Priorities have a further tenth. */
export function findShortage({ capacity, free, priority, groupSize }: Admission): 'table' | 'group' | undefined {
  if (free <= capacity / 5 && groupSize >= capacity / 250) return 'group'
  const reserve = priority > 0 ? capacity / 10 : 0
  return free + reserve > 0 ? undefined : 'table'
}

/** Counts entries by the group in their names. Jobs without a group are not counted. */
export class GroupCounts {
  readonly #counts = new Map<string, number>()

  get(group: string): number {
    return this.#counts.get(group) ?? 0
  }

  add(name: string, change: number): void {
    const group = findJobGroup(name)
    if (group === '') return

    const count = this.get(group) + change
    if (count === 0) this.#counts.delete(group)
    else this.#counts.set(group, count)
  }
}
