// `odradek start --join` on this machine.
import { createNodeWorld } from '@odradek/world/node'
import { type RunServerOptions, runServer } from '../run-server.ts'
import type { JoinOptions, StartOptions } from '../start-options.ts'
import { finishJoin, prepareJoin } from './join.ts'

/** Startup is reported once the node has become a voter. */
export async function runJoined(
  options: StartOptions & { readonly join: JoinOptions },
  server: RunServerOptions
): Promise<number> {
  const given = server.properties instanceof Map ? server.properties : new Map(Object.entries(server.properties))
  const command = { ...options, given, world: createNodeWorld({ logLevel: 'OFF' }), print: console.log }
  const settings = await prepareJoin(command)
  if (settings === undefined) return 0

  const ended = new AbortController()
  const onServing: RunServerOptions['onServing'] = async (node) => {
    await finishJoin(command, node.config, ended.signal)
    if (!ended.signal.aborted) server.onServing?.(node)
  }

  try {
    return await runServer({ ...server, ...settings, onServing })
  } finally {
    ended.abort()
  }
}
