// The filter of counts and lists.
import { matchesJobFilter, parseJobName, type RecordHeader, readJobId } from '@odradek/protocol'
import { checkId } from '../commands.ts'
import type { JobFilter } from '../options.ts'
import { checkScope } from '../order/options.ts'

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
