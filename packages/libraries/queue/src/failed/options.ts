// The arguments of `listFailed`, `retryFailed` and `removeFailed`, with their checks.
import type { CallOptions } from '@odradek/client'
import { invalidConfig, quoted, requireNames } from '@odradek/client/internal'
import { checkFilter } from '../listing/filter.ts'
import type { JobFilter } from '../options.ts'
import { checkListOptions } from '../options.ts'

export interface ListFailedOptions extends JobFilter, CallOptions {
  /** The maximum number of jobs to list, up to 10,000. Default 100. */
  readonly limit?: number
  /** The number of jobs to skip. Default 0. */
  readonly offset?: number
  /** Whether to list the oldest or the newest failures first. Default 'oldest'. */
  readonly order?: 'oldest' | 'newest'
}

/** All failed jobs, those with these ids from `listFailed`, or those that match a filter. */
export type FailedJobSelection = 'all' | readonly string[] | JobFilter

const filterNames = { group: true, batch: true, id: true } as const
const listNames = { ...filterNames, limit: true, offset: true, order: true, signal: true, timeoutMs: true } as const
const hints = { customId: 'id' }

export function checkListFailedOptions(options: ListFailedOptions) {
  requireNames('listFailed()', options, listNames, hints)
  const { offset = 0, order = 'oldest', group, batch, id, ...rest } = options
  if (!Number.isSafeInteger(offset) || offset < 0)
    throw invalidConfig(`offset must be a non-negative integer, not ${quoted(offset)}`)
  if (order !== 'oldest' && order !== 'newest')
    throw invalidConfig(`order must be 'oldest' or 'newest', not ${quoted(order)}`)

  const { limit, signal, timeoutMs } = checkListOptions('listFailed()', rest)
  return { call: { signal, timeoutMs }, page: { filter: checkFilter({ group, batch, id }), limit, offset, order } }
}

export function readSelection(
  what: string,
  selection: FailedJobSelection
): { readonly ids?: readonly string[]; readonly filter?: JobFilter } {
  if (selection === 'all') return {}
  if (Array.isArray(selection) && selection.every((id) => typeof id === 'string')) return { ids: [...selection] }

  const usage = `${what} takes 'all', a list of ids from listFailed(), or a filter with group, batch or id`
  if (typeof selection !== 'object' || selection === null || Symbol.iterator in selection) throw invalidConfig(usage)
  requireNames(`The filter of ${what}`, selection, filterNames, hints)

  // A variable that is undefined by mistake would select the jobs of other tenants or batches.
  const unset = Object.entries(selection).find(([, value]) => value === undefined)
  if (unset !== undefined)
    throw invalidConfig(`${unset[0]} in the filter of ${what} is undefined: set it, or leave it out`)

  const filter = checkFilter(selection)
  if (filter === undefined) throw invalidConfig(usage)
  return { filter }
}
