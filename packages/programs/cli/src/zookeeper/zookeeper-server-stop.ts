// zookeeper-server-stop: asks the ZooKeeper services of this machine to shut down cleanly, as Kafka's script does.
import { runningServers, stopServer } from '@odradek/server/running-servers'

/** Exit code 0 when at least one process was signalled, 1 when none runs. */
export async function main(argv: readonly string[]): Promise<number> {
  if (argv.length > 0) {
    console.error('usage: zookeeper-server-stop')
    return 1
  }
  const running = runningServers('zookeeper')
  if (running.length === 0) {
    console.log('No zookeeper server to stop')
    return 1
  }
  for (const server of running) stopServer(server)
  return 0
}
