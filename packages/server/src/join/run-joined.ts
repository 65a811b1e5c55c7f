// `odradek start --join` on this machine.
import { createNodeWorld } from '@odradek/world/node'
import { type RunServerOptions, runServer } from '../run-server.ts'
import type { JoinOptions, StartOptions } from '../start-options.ts'
import { finishJoin, prepareJoin, rememberAtStop } from './join.ts'

/** The start is reported when the node has its vote. */
export async function runJoined(
  options: StartOptions & { readonly join: JoinOptions },
  server: RunServerOptions
): Promise<number> {
  const given = server.properties instanceof Map ? server.properties : new Map(Object.entries(server.properties))
  const command = { ...options, given, world: createNodeWorld({ logLevel: 'OFF' }), print: console.log }
  const settings = await prepareJoin(command)
  if (settings === undefined) return 0

  const ended = new AbortController()
  let directory: string | undefined
  const onServing: RunServerOptions['onServing'] = async (node) => {
    directory = node.config.metadataLogDir
    await finishJoin(command, node.config, ended.signal)
    if (!ended.signal.aborted) server.onServing?.(node)
  }

  const exitCode = await runServer({ ...server, ...settings, prepare: undefined, onServing }).finally(() =>
    ended.abort()
  )
  if (directory !== undefined) await rememberAtStop(command, directory)
  return exitCode
}
