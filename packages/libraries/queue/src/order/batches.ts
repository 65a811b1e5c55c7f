// The commands that add the jobs of a batch, and that cancel a batch or a group (docs/internals/queue.md).
import type { CallOptions } from '@odradek/client'
import { invalidConfig, requireNames } from '@odradek/client/internal'
import { CANCEL_ALL, formatJobName, toBatchKey } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Command } from '../commands.ts'
import type { JobOptions } from '../options.ts'
import { checkScope } from './options.ts'

/** A group, a batch of a group, or a batch without a group. */
export type CancelOptions = CallOptions &
  (
    | { readonly group: string; readonly batch?: string }
    | { readonly group?: string | undefined; readonly batch: string }
  )

/** With this key, a job of the outbox has the id of the call that inserted its row. */
export const CALL_ID = Symbol('callId')

const CALL_ID_BYTES = 9

/** Returns a function that gives the jobs of each batch in one call a common id. A cancellation drops their rest. */
export function createCallIds({ random }: World): (job: JobOptions & { [CALL_ID]?: string }) => string | undefined {
  let ids: Map<string, string> | undefined
  return ({ group, batch, [CALL_ID]: given }) => {
    if (typeof batch !== 'string' || given !== undefined) return given
    ids ??= new Map()
    return ids.getOrInsertComputed(toBatchKey({ group, batch }), () =>
      random.bytes(CALL_ID_BYTES).toString('base64url')
    )
  }
}

export function toCancelAllCommand(options: CancelOptions): Command {
  requireNames('cancel()', options, { group: true, batch: true, signal: true, timeoutMs: true })
  const { group, batch } = options
  if (batch === undefined && 'batch' in options) {
    throw invalidConfig('cancel(): batch is undefined. Omit it to cancel the whole group')
  }
  if (group === undefined && batch === undefined) throw invalidConfig('cancel() takes an id, or { group, batch }')

  checkScope({ group, batch })
  return { id: formatJobName({ group, batch, token: '' }), text: CANCEL_ALL, needsBatches: true }
}
