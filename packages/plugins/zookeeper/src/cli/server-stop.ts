// zookeeper-server-stop: asks the ZooKeeper services of this machine to shut down cleanly, as Kafka's script does.

interface RunningServers<Server> {
  runningServers(kind: 'zookeeper'): Server[]
  stopServer(server: Server): void
}

/** Exit code 0 when at least one process was signalled, 1 when none runs. */
export async function run<Server>(
  argv: readonly string[],
  { runningServers, stopServer }: RunningServers<Server>
): Promise<number> {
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
