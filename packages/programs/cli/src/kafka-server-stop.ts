// kafka-server-stop: signals the brokers on this machine to shut down cleanly, as Kafka's script does.
import { runningServers, stopServer } from '@odradek/server/running-servers'

const usage = 'usage: kafka-server-stop [--process-role broker|controller] [--node-id N]'

/** Exit code 0 when at least one process was signalled, 1 when none runs or the arguments are wrong. */
export async function main(argv: readonly string[]): Promise<number> {
  const options = readOptions(argv)
  if (options === undefined) {
    console.error(usage)
    return 1
  }
  const servers = runningServers('kafka')
    .filter((server) => options.role === undefined || server.roles.includes(options.role))
    .filter((server) => options.nodeId === undefined || server.nodeId === options.nodeId)
  if (servers.length === 0) {
    console.log('No kafka server to stop')
    return 1
  }
  for (const server of servers) stopServer(server)
  return 0
}

function readOptions(argv: readonly string[]): { role?: string; nodeId?: string } | undefined {
  const options: { role?: string; nodeId?: string } = {}
  const rest = argv.flatMap((argument) => argument.split('='))
  for (let index = 0; index < rest.length; index += 2) {
    const value = rest[index + 1]
    if (value === undefined) return undefined
    if (rest[index] === '--process-role') options.role = value
    else if (rest[index] === '--node-id') options.nodeId = value
    else return undefined
  }
  return options
}
