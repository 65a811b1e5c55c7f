import type { World } from '@odradek/world'
import { createNodeWorld, LoopWatch, type NodeWorldOptions } from '@odradek/world/node'

/** The World for a broker that runs in a dedicated process, with zero copy and disk stall detection. */
export function createServerWorld({
  watchesDisk = true,
  ...options
}: NodeWorldOptions & { watchesDisk?: boolean }): World {
  return createNodeWorld({
    ...options,
    zeroCopy: true,
    createDiskWatch: watchesDisk ? (logger) => new LoopWatch({ logger }) : undefined
  })
}
