// Runs the plug-in's zookeeper-server-start.
import { notifyStarted, startDaemon } from '@odradek/server/daemon'
import { loadZooKeeperServerStart } from '@odradek/server/plugin-commands'
import { readProperties } from '@odradek/server/properties-file'
import { registerServer } from '@odradek/server/running-servers'

export async function main(argv: readonly string[]): Promise<number> {
  const { run } = await loadZooKeeperServerStart()
  return await run(argv, { readProperties, startDaemon, registerServer, notifyStarted })
}
