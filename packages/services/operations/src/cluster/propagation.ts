// Waits for a change to reach the brokers. That happens some time after the controller has confirmed the change, and
// the next page must show it.
import type { Clients } from './clients.ts'

const CHECKS_MAX = 100
const PAUSE_MS = 50

/** Never throws. The change has already been made, so a failed or timed-out check must not fail the request. */
export async function untilPropagated(
  { world }: { readonly world: Omit<Clients['world'], 'scheduler'> },
  isShown: () => Promise<boolean>
): Promise<void> {
  for (let checks = 0; checks < CHECKS_MAX; checks++) {
    if (await isShown().catch(() => true)) return
    await new Promise<void>((resolve) => world.timers.schedule(PAUSE_MS, resolve))
  }
}
