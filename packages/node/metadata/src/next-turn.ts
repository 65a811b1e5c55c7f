// Spreads the stages of a large metadata change over turns of the event loop: deciding, replaying, and logging.
import type { World } from '@odradek/world'

/** One stage for more records than this takes a whole turn. */
export const RECORDS_PER_TURN = 1_000

/** Runs `work` after the event loop has read its sockets again. A single deferral may end before that. */
export function inNextTurn({ timers, stalls }: Pick<World, 'timers' | 'stalls'>, work: () => void): void {
  timers.defer(() =>
    timers.defer(() => {
      stalls?.begin('metadata')
      work()
    })
  )
}
