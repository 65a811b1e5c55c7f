// The filter of counts and lists.
import { matchesJobFilter, parseJobName, type RecordHeader, readJobId } from '@odradek/protocol'
import { checkId } from '../commands.ts'
import { checkScope } from '../order/options.ts'

/** Selects the jobs that have each of the given properties. */
export interface JobFilter {
  readonly group?: string | undefined
  /** A batch belongs to its group, so without `group`, this is a batch of jobs that have none. */
  readonly batch?: string | undefined
  /** The `id` that `add` or `schedule` gave the job, which lists call `customId`. Without `group`, in any group. */
  readonly id?: string | undefined
}

/** Undefined if it matches every job. */
export function checkFilter({ group, batch, id }: JobFilter): JobFilter | undefined {
  checkScope({ group, batch })
  if (id !== undefined) checkId(id)
  return (group ?? batch ?? id) === undefined ? undefined : { group, batch, id }
}

export function matchesFilter(headers: readonly RecordHeader[], filter: JobFilter | undefined): boolean {
  return filter === undefined || matchesJobFilter(parseJobName(readJobId(headers) ?? ''), filter)
}

export function toFilterFields({ group = '', batch = '', id = '' }: JobFilter = {}) {
  return { jobGroup: group, jobBatch: batch, customId: id }
}
