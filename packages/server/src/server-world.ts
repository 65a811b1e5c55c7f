import { extname } from 'node:path'
import type { World } from '@odradek/world'
import { createNodeWorld, type NodeWorldOptions } from '@odradek/world/node'

/** The world of a broker that has a process for itself: with zero copy, network threads and a watch over its disk. */
export function createServerWorld(options: NodeWorldOptions): World {
  const program = new URL(`network-thread${extname(import.meta.filename)}`, import.meta.url)
  return createNodeWorld({ watchesDisk: true, ...options, zeroCopy: true, networkThreads: { program } })
}
