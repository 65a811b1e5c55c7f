// Runs the plug-in's zookeeper-server-stop.
import { loadZooKeeperServerStop } from '@odradek/server/plugin-commands'
import { runningServers, stopServer } from '@odradek/server/running-servers'

export async function main(argv: readonly string[]): Promise<number> {
  const { run } = await loadZooKeeperServerStop()
  return await run(argv, { runningServers, stopServer })
}
