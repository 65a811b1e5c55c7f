// Loads the product from a checkout. The files that play a scenario import only its types, so that they can run any
// release, and two releases in one process.
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

export type Release = ReturnType<typeof loadRelease>

/** A package is loaded when it is first used. */
export function loadRelease(folder: string, { isOld }: { isOld: boolean }) {
  const require = createRequire(join(folder, 'package.json'))
  // Up to 0.11, the queues were a part of the client.
  const client = existsSync(join(folder, 'packages/queue')) ? '@odradek/queue' : '@odradek/client'
  return {
    isOld,
    broker: (): typeof import('@odradek/broker') => require('@odradek/broker'),
    client: (): typeof import('@odradek/queue') => require(client),
    config: (): typeof import('@odradek/config') => require('@odradek/config'),
    connect: (): typeof import('@odradek/connect') => require('@odradek/connect'),
    kafkajs: (): typeof import('@odradek/kafkajs') => require('@odradek/kafkajs'),
    metadata: (): typeof import('@odradek/metadata') => require('@odradek/metadata'),
    simulator: (): typeof import('@odradek/world/sim') => require('@odradek/world/sim'),
    streams: (): typeof import('@odradek/streams') => require('@odradek/streams')
  }
}
