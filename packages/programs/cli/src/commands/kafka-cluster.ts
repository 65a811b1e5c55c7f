// kafka-cluster: prints the id and the endpoints of a cluster, and removes registrations of brokers. Works like Kafka's
// tool.

import { OdradekError } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { printApiVersions } from '../tool/api-versions.ts'
import { type Arguments, parseCommandLine } from '../tool/command-line.ts'
import type { Command, CommandLine, Group, Option } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP, CONTROLLERS_HELP } from '../tool/help-texts.ts'
import { call, javaError, messageOf, processIo, ToolError, type ToolIo, withAdmin } from '../tool/tool.ts'

const bootstrap: Group = { isExclusive: true, required: true }
const connection: readonly Option[] = [
  {
    long: '--bootstrap-server',
    short: '-b',
    group: bootstrap,
    help: BROKERS_HELP
  },
  {
    long: '--bootstrap-controller',
    short: '-C',
    group: bootstrap,
    help: CONTROLLERS_HELP
  },
  {
    long: '--config',
    help: 'Deprecated name of --command-config.'
  },
  { long: '--command-config', short: '-c', help: CLIENT_FILE_HELP }
]
const command = (name: string, help: string, ...own: readonly Option[]): Command => ({
  name,
  help,
  options: [...connection, ...own]
})

const commandLine: CommandLine = {
  program: 'kafka-cluster',
  description: 'Prints the id and the nodes of a cluster, and unregisters brokers.',
  example: 'kafka-cluster list-endpoints --bootstrap-server localhost:9092',
  commands: [
    command('cluster-id', 'Print the cluster id.'),
    command('unregister', 'Remove a retired broker from the metadata.', {
      long: '--id',
      short: '-i',
      type: 'Integer',
      required: true,
      help: 'The node.id of the broker.'
    }),
    command('list-endpoints', 'Print the address and rack of each broker, or of each controller.', {
      long: '--include-fenced-brokers',
      flag: true,
      help: 'Also list brokers that are registered but not serving. Needs --bootstrap-server.'
    })
  ]
}

/** The commands of Kafka 4.4 are parsed apart, so that the usage stays that of Kafka 4.3. */
const unlisted: CommandLine = {
  ...commandLine,
  commands: [
    command('api-versions', 'Print the API versions of the brokers or controllers.'),
    command('unregister-controller', 'Remove a retired controller from the metadata.', {
      long: '--id',
      short: '-i',
      type: 'Integer',
      required: true,
      help: 'The node.id of the controller.'
    })
  ]
}

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const isUnlisted = unlisted.commands?.some(({ name }) => name === argv[0])
    const parsed = parseCommandLine(isUnlisted ? unlisted : commandLine, argv)
    if ('help' in parsed) {
      io.out(parsed.help)
      // Kafka's tool has this exit code too.
      return 1
    }
    const args = parsed.arguments
    const config = args.value('--config')
    const commandConfig = args.value('--command-config')
    if (config !== undefined && commandConfig !== undefined)
      throw new ToolError('Cannot specify both --config and --command-config options.')
    if (config !== undefined)
      io.out(
        'Option --config has been deprecated and will be removed in a future version. Use --command-config instead.\n'
      )
    const target = {
      bootstrapServer: args.value('--bootstrap-server'),
      bootstrapController: args.value('--bootstrap-controller'),
      commandConfig: config ?? commandConfig
    }
    return await withAdmin(target, io, async (admin) => {
      if (parsed.command === 'cluster-id') await printClusterId(admin, io)
      else if (parsed.command === 'unregister') await unregister(admin, args.integer('--id') as number, io)
      else if (parsed.command === 'unregister-controller')
        await unregisterController(admin, args.integer('--id') as number, io)
      else if (parsed.command === 'api-versions') await listApiVersions(admin, io)
      else await listEndpoints(admin, args, io)
      return 0
    })
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    io.err(
      `${(error as { code?: string }).code === 'BROKER_ID_NOT_REGISTERED' ? javaError(error) : messageOf(error)}\n`
    )
    return 1
  }
}

async function printClusterId(admin: Admin, io: ToolIo): Promise<void> {
  const { clusterId } = await call('listNodes', admin.describeCluster())
  io.out(clusterId === '' ? 'No cluster ID found. The brokers did not report one.\n' : `Cluster ID: ${clusterId}\n`)
}

async function unregister(admin: Admin, id: number, io: ToolIo): Promise<void> {
  try {
    await call('unregisterBroker', admin.unregisterBroker(id))
  } catch (error) {
    if ((error as { code?: string }).code !== 'UNSUPPORTED_VERSION') throw error
    io.out('The target cluster does not support the broker unregistration API.\n')
    return
  }
  io.out(`Broker ${id} is no longer registered.\n`)
}

async function unregisterController(admin: Admin, id: number, io: ToolIo): Promise<void> {
  await call('unregisterController', admin.unregisterController(id))
  io.out(`Controller ${id} is no longer registered.\n`)
}

async function listApiVersions(admin: Admin, io: ToolIo): Promise<void> {
  const { nodes } = await call('listNodes', admin.describeCluster())
  await printApiVersions(
    admin,
    nodes.toSorted((a, b) => a.id - b.id),
    io
  )
}

async function listEndpoints(admin: Admin, args: Arguments, io: ToolIo): Promise<void> {
  const includeFencedBrokers = args.has('--include-fenced-brokers')
  const isController = args.has('--bootstrap-controller')
  if (isController && includeFencedBrokers)
    throw new ToolError('The option --include-fenced-brokers is only supported with --bootstrap-server option')
  const { nodes } = await call('listNodes', admin.describeCluster({ includeFencedBrokers }))
  const hostWidth = widest(nodes.map(({ host }) => host)) ?? 100
  const rackWidth = widest(nodes.flatMap(({ rack }) => rack ?? [])) ?? 10
  const row = (id: string, host: string, port: string, rack: string, state: string, type: string): string =>
    `${[id.padEnd(10), host.padEnd(hostWidth), port.padEnd(10), rack.padEnd(rackWidth), ...(isController ? [] : [state.padEnd(10)]), type.padEnd(15)].join(' ')}\n`
  io.out(row('ID', 'HOST', 'PORT', 'RACK', 'STATE', 'ENDPOINT_TYPE'))
  for (const { id, host, port, rack, isFenced } of nodes)
    io.out(
      row(
        String(id),
        host,
        String(port),
        rack ?? 'null',
        isFenced ? 'fenced' : 'unfenced',
        isController ? 'controller' : 'broker'
      )
    )
}

/** undefined for an empty list. */
const widest = (texts: readonly string[]): number | undefined =>
  texts.length === 0 ? undefined : Math.max(...texts.map(({ length }) => length))
