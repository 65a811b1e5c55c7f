// kafka-metadata-quorum: describes the metadata quorum of a cluster, and adds and removes controllers. Works like
// Kafka's tool.

import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { formatAddress, OdradekError, ZERO_UUID } from '@odradek/base'
import type { Admin, QuorumInfo, QuorumReplicaState, RaftVoterEndpoint } from '@odradek/client'
import { executionException, parseUuid, wrapped } from '../java.ts'
import { type Arguments, parseCommandLine } from '../tool/command-line.ts'
import type { CommandLine, Group } from '../tool/command-line-definition.ts'
import { bootstrapOptions, parseTarget } from '../tool/command-line-tool.ts'
import { CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { table } from '../tool/table.ts'
import {
  call,
  messageOf,
  processIo,
  readBytes,
  type Target,
  ToolError,
  type ToolIo,
  withAdmin,
  withoutReferences
} from '../tool/tool.ts'

const replication: Group = { title: 'Replication' }
const dryRun = { long: '--dry-run', flag: true, help: 'Print the change without making it.' }

const commandLine: CommandLine = {
  program: 'kafka-metadata-quorum',
  description: 'Prints the state of the controller quorum, and adds and removes voters.',
  example: 'kafka-metadata-quorum --bootstrap-server localhost:9092 describe --status',
  options: [
    ...bootstrapOptions({ isExclusive: true, required: true }),
    {
      long: '--command-config',
      help: `${CLIENT_FILE_HELP} For add-controller, give the properties file of the new controller.`
    }
  ],
  commands: [
    {
      name: 'describe',
      help: 'Print the state of the quorum. Needs --status or --replication.',
      options: [
        {
          long: '--status',
          flag: true,
          group: { title: 'Status' },
          help: 'Print the leader, the high watermark, the largest lag, and the voters and observers.'
        },
        {
          long: '--replication',
          flag: true,
          group: replication,
          help: 'Print the end offset, lag and last fetch of each node.'
        },
        {
          long: '--human-readable',
          flag: true,
          group: replication,
          help: 'With --replication, print ages instead of timestamps.'
        }
      ]
    },
    { name: 'add-controller', help: 'Make a running controller a voter.', options: [dryRun] },
    {
      name: 'remove-controller',
      help: 'Remove a voter from the quorum.',
      options: [
        {
          long: '--controller-id',
          short: '-i',
          required: true,
          type: 'Integer',
          help: 'The node.id of the voter.'
        },
        {
          long: '--controller-directory-id',
          short: '-d',
          required: true,
          help: 'Its directory id, as describe prints it.'
        },
        dryRun,
        { long: '--unregister', flag: true, isUnlisted: true, help: 'Also unregister the controller.' }
      ]
    }
  ]
}

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const parsed = parseCommandLine(commandLine, argv)
    if ('help' in parsed) io.out(parsed.help)
    else await run(parsed.command, parsed.arguments, io)
    return 0
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    io.err(`${messageOf(error)}\n`)
    return 1
  }
}

async function run(command: string, args: Arguments, io: ToolIo): Promise<void> {
  const target = parseTarget(args)
  const file = target.commandConfig
  if (file !== undefined && !existsSync(resolve(io.cwd, file)))
    throw new ToolError(`Properties file ${file} does not exists!`)
  if (command === 'describe') return await describe(target, args, io)
  if (command === 'remove-controller') return await removeController(target, args, io)
  if (file === undefined)
    throw new ToolError(
      'You must supply the configuration file of the controller you are adding when using add-controller.'
    )
  await addController(target, { file, isDryRun: args.has('--dry-run') }, io)
}

// ---- describe

async function describe(target: Target, args: Arguments, io: ToolIo): Promise<void> {
  const status = args.has('--status')
  const isReplication = args.has('--replication')
  if (status && isReplication)
    throw new ToolError('Only one of --status or --replication should be specified with describe sub-command')
  if (!status && !isReplication)
    throw new ToolError('One of --status or --replication must be specified with describe sub-command')
  const isHumanReadable = args.has('--human-readable')
  if (status && isHumanReadable)
    throw new ToolError('The option --human-readable is only supported along with --replication')
  await withAdmin(target, io, async (admin) =>
    io.out(status ? await statusText(admin) : replicationText(await describeQuorum(admin), isHumanReadable))
  )
}

const describeQuorum = (admin: Admin): Promise<QuorumInfo> =>
  wrapped(call('describeMetadataQuorum', admin.describeMetadataQuorum()), executionException)

function findLeader({ leaderId, voters }: QuorumInfo): QuorumReplicaState {
  const leader = voters.find(({ replicaId }) => replicaId === leaderId)
  if (leader === undefined) throw new ToolError('No value present', 'java.util.NoSuchElementException')
  return leader
}

function replicationText(quorum: QuorumInfo, isHumanReadable: boolean): string {
  const leader = findLeader(quorum)
  const rows = (states: readonly QuorumReplicaState[], status: string): (string | number)[][] =>
    states.map((state) => [
      state.replicaId,
      state.replicaDirectoryId,
      state.logEndOffset,
      leader.logEndOffset - state.logEndOffset,
      timeText(state.lastFetchTimestamp, isHumanReadable ? 'last fetch' : undefined),
      timeText(state.lastCaughtUpTimestamp, isHumanReadable ? 'last caught up' : undefined),
      status
    ])
  return table(
    ['NodeId', 'DirectoryId', 'LogEndOffset', 'Lag', 'LastFetchTimestamp', 'LastCaughtUpTimestamp', 'Status'],
    [
      ...rows([leader], 'Leader'),
      ...rows(
        quorum.voters.filter((voter) => voter !== leader),
        'Follower'
      ),
      ...rows(quorum.observers, 'Observer')
    ]
  )
}

/** `relative` is the current time; with it the text says how long ago `time` was. */
function timeText(time: number | undefined, relative: string | undefined): string {
  if (time === undefined) return '-1'
  if (relative === undefined) return String(time)
  const now = Date.now()
  if (time > 0 && time <= now) return `${now - time} ms ago`
  throw new ToolError(
    `Error while computing relative time: the ${relative} timestamp is ${time}, but the clock of this machine shows ${now}. Synchronize the clocks, or omit --human-readable.`,
    'org.apache.kafka.common.KafkaException'
  )
}

async function statusText(admin: Admin): Promise<string> {
  const { clusterId } = await wrapped(call('listNodes', admin.describeCluster()), executionException)
  const quorum = await describeQuorum(admin)
  const leader = findLeader(quorum)
  const slowest = quorum.voters.reduce((least, voter) => (voter.logEndOffset < least.logEndOffset ? voter : least))
  const rows: [string, string | number][] = [
    ['ClusterId', clusterId],
    ['LeaderId', quorum.leaderId],
    ['LeaderEpoch', quorum.leaderEpoch],
    ['HighWatermark', quorum.highWatermark],
    ['MaxFollowerLag', leader.logEndOffset - slowest.logEndOffset],
    ['MaxFollowerLagTimeMs', lagTimeMs(leader, slowest)],
    ['CurrentVoters', replicasText(quorum, quorum.voters)],
    ['CurrentObservers', replicasText(quorum, quorum.observers)]
  ]
  return rows.map(([name, value]) => `${`${name}:`.padEnd(24)}${value}\n`).join('')
}

function lagTimeMs(leader: QuorumReplicaState, slowest: QuorumReplicaState): number {
  if (leader === slowest) return 0
  if (leader.lastCaughtUpTimestamp === undefined || slowest.lastCaughtUpTimestamp === undefined) return -1
  return leader.lastCaughtUpTimestamp - slowest.lastCaughtUpTimestamp
}

/** Formats the replicas in the JSON-like notation of Kafka's tool. */
function replicasText(quorum: QuorumInfo, replicas: readonly QuorumReplicaState[]): string {
  const texts = replicas.map(({ replicaId, replicaDirectoryId }) => {
    const listeners = quorum.nodes.find(({ nodeId }) => nodeId === replicaId)?.listeners ?? []
    const endpoints = listeners.map(({ name, host, port }) => `"${endpointText({ listener: name, host, port })}"`)
    const fields = [`"id": ${replicaId}`]
    if (replicaDirectoryId !== ZERO_UUID) fields.push(`"directoryId": "${replicaDirectoryId}"`)
    if (endpoints.length > 0) fields.push(`"endpoints": [${endpoints.join(', ')}]`)
    return `{${fields.join(', ')}}`
  })
  return `[${texts.join(', ')}]`
}

const endpointText = ({ listener, host, port }: RaftVoterEndpoint): string =>
  `${listener}://${formatAddress({ host, port })}`

// ---- add and remove

async function removeController(target: Target, args: Arguments, io: ToolIo): Promise<void> {
  const id = args.integer('--controller-id') as number
  if (id < 0) throw new ToolError(`Invalid negative --controller-id: ${id}`)
  const directoryId = parseDirectoryId(args.value('--controller-directory-id') as string)
  const isDryRun = args.has('--dry-run')
  if (!isDryRun)
    await withAdmin(target, io, (admin) =>
      wrapped(call('removeRaftVoter', admin.removeRaftVoter(id, directoryId)), executionException)
    )
  io.out(`${isDryRun ? 'DRY RUN of removing ' : 'Removed '} KRaft controller ${id} with directory id ${directoryId}\n`)
  if (!args.has('--unregister')) return
  try {
    if (!isDryRun) await withAdmin(target, io, (admin) => call('unregisterController', admin.unregisterController(id)))
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    throw new ToolError(
      `Failed to unregister controller ${id}: ${messageOf(error)} It is not a voter; repeat this step with kafka-cluster unregister-controller --id ${id}.`
    )
  }
  io.out(`${isDryRun ? 'DRY RUN of unregistering ' : 'Unregistered '}KRaft controller ${id}\n`)
}

function parseDirectoryId(text: string): string {
  try {
    return parseUuid(text)
  } catch (error) {
    throw new ToolError(`Failed to parse --controller-directory-id: ${messageOf(error)}`)
  }
}

type Settings = ReadonlyMap<string, string>

async function addController(
  target: Target,
  { file, isDryRun }: { file: string; isDryRun: boolean },
  io: ToolIo
): Promise<void> {
  const { adminConfigDefinitions, parseProperties } = await import('@odradek/config')
  const settings = await withoutReferences(parseProperties(readBytes(file, io), file), io)
  const id = controllerId(settings)
  const directoryId = directoryIdIn(metadataDirectory(settings), parseProperties, io)
  const endpoints = controllerEndpoints(settings)
  if (!isDryRun) {
    // The file also contains controller settings, which are ignored here.
    const defaults = Object.fromEntries([...settings].filter(([name]) => adminConfigDefinitions.has(name)))
    await withAdmin({ ...target, commandConfig: undefined, defaults }, io, (admin) =>
      wrapped(call('addRaftVoter', admin.addRaftVoter(id, directoryId, endpoints)), executionException)
    )
  }
  const what = `controller ${id} with directory id ${directoryId} and endpoints: ${endpoints.map(endpointText).join(', ')}`
  io.out(`${isDryRun ? 'DRY RUN of adding' : 'Added'} ${what}\n`)
}

const isItOne = 'Is this a valid controller configuration file?'

function controllerId(settings: Settings): number {
  const text = settings.get('node.id')
  if (text === undefined) throw new ToolError(`node.id not found in configuration file. ${isItOne}`)
  if (!/^[+-]?\d{1,9}$/.test(text))
    throw new ToolError(`For input string: "${text}"`, 'java.lang.NumberFormatException')
  if (Number(text) < 0) throw new ToolError(`node.id was negative in configuration file. ${isItOne}`)
  if (settings.get('process.roles')?.includes('controller') !== true)
    throw new ToolError(`process.roles did not contain 'controller' in configuration file. ${isItOne}`)
  return Number(text)
}

function metadataDirectory(settings: Settings): string {
  const directory = settings.get('metadata.log.dir') ?? settings.get('log.dirs')?.trim().split(',')[0]
  if (directory === undefined) throw new ToolError(`Neither metadata.log.dir nor log.dirs were found. ${isItOne}`)
  return directory
}

function directoryIdIn(directory: string, parse: (text: string) => Settings, io: ToolIo): string {
  const path = resolve(io.cwd, directory, 'meta.properties')
  if (!existsSync(path)) throw new ToolError(`Unable to read meta.properties from ${directory}`)
  const id = parse(readFileSync(path, 'utf8')).get('directory.id')
  if (id === undefined) throw new ToolError(`No directory id found in ${directory}`)
  return id
}

/** The controller listeners with the addresses for other nodes. */
function controllerEndpoints(settings: Settings): RaftVoterEndpoint[] {
  const endpoints = new Map<string, RaftVoterEndpoint>()
  for (const setting of ['listeners', 'advertised.listeners']) {
    for (const text of (settings.get(setting) ?? '').split(',').map((one) => one.trim())) {
      if (text === '') continue
      const [, name, host, port] = /^(.*):\/\/\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)$/.exec(text) ?? []
      if (name === undefined)
        throw new ToolError(`Unable to parse ${text} to a broker endpoint`, 'org.apache.kafka.common.KafkaException')
      const listener = name.toUpperCase()
      endpoints.set(listener, { listener, host: host === '' ? 'localhost' : host, port: Number(port) })
    }
  }
  const names = settings.get('controller.listener.names')
  if (names === undefined) throw new ToolError(`controller.listener.names was not found. ${isItOne}`)
  return names.split(',').map((name) => {
    const endpoint = endpoints.get(name.toUpperCase())
    if (endpoint === undefined)
      throw new ToolError(`Cannot find information about controller listener name: ${name.toUpperCase()}`)
    return endpoint
  })
}
