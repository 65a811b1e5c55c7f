import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { KafkaOptions } from './kafka.ts'
import { guardLogger, toLogger } from './logging.ts'
import { invalidConfig } from './options.ts'

/** Returns the given `world`, or creates one with the real clock, timers, random source, disk and network. */
export function worldOf({ world, logger }: Pick<KafkaOptions, 'world' | 'logger'>): World {
  if (world !== undefined && logger !== undefined)
    throw invalidConfig('Give world or logger, not both: a world has a logger')
  return world ?? createNodeWorld({ logger: guardLogger(toLogger(logger)), onHalt: () => {} })
}
