// Runs a scenario once for each kind of disk call that it makes, and fails the first call of that kind. A kind is an
// operation on a path without its numbers and ids, so the scenario may grow without a run for each of its segments.
import assert from 'node:assert/strict'
import { createDiskError } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { simulate } from './simulate.ts'

export interface DiskCalls {
  /** Calls count while `step` runs. */
  during<T>(node: SimNode, step: () => Promise<T>): Promise<T>
  /** The kind of the call that has failed in this run. */
  readonly failed: string | undefined
}

/** A node may halt. The first run has no failure. */
export async function failEachDiskCall(
  { code = 'EIO', only = /./ }: { readonly code?: string; readonly only?: RegExp },
  scenario: (sim: Simulation, calls: DiskCalls) => Promise<void>
): Promise<void> {
  const kinds = new Set<string | undefined>([undefined])
  for (const planned of kinds) {
    const calls = {
      failed: undefined as string | undefined,
      async during<T>({ storage }: SimNode, step: () => Promise<T>): Promise<T> {
        const submit = storage.submit.bind(storage)
        storage.submit = (call) => {
          const kind = `${call.operation} ${call.path.replace(/\d{20}(-[\w-]+)?|[0-9a-f]{32}/g, '*')}`
          if (planned === undefined && only.test(kind)) kinds.add(kind)
          if (kind !== planned || calls.failed !== undefined) return submit(call)
          calls.failed = kind
          const apply = (): never => {
            call.onSyncError?.()
            throw createDiskError(code, 'planned', call.path)
          }
          submit({ ...call, apply })
        }
        try {
          return await step()
        } finally {
          storage.submit = submit
        }
      }
    }
    await simulate({ seed: 1, disk: { slowChance: 0 }, onHalt: () => undefined }, (sim) => scenario(sim, calls)).catch(
      (cause) => {
        throw new Error(`with ${code} from ${planned ?? 'no call'}`, { cause })
      }
    )
    assert.equal(calls.failed, planned)
  }
  assert.ok(kinds.size > 1, 'the scenario has made no call')
}
