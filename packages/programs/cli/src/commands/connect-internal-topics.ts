// connect-internal-topics create: creates the topics of a cluster of Kafka Connect before its workers start, for
// workers that may not create topics. Works like Kafka's tool.
import type { Admin, NewTopic } from '@odradek/client'
import type { Settings } from '@odradek/connect'
import { parseCommandLine, programUsageError, UsageError } from '../tool/command-line.ts'
import type { CommandLine } from '../tool/command-line-definition.ts'
import { clientSettings, messageOf, processIo, readBytes, type ToolIo, withAdmin } from '../tool/tool.ts'

const commandLine: CommandLine = {
  program: 'connect-internal-topics',
  description: 'Manages the topics in which Kafka Connect keeps offsets, configs and statuses.',
  commandsTitle: 'subcommands',
  commands: [
    {
      name: 'create',
      help: 'Create those that are missing.',
      options: [
        { long: '--worker-config', help: 'The properties file of a worker, which names the cluster and the topics.' }
      ]
    }
  ]
}

const EXIT_USAGE = 1
const EXIT_SETTINGS = 2
const EXIT_FAILED = 3

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const parsed = parseCommandLine(commandLine, argv)
    if ('help' in parsed) {
      io.out(parsed.help)
      // Kafka's tool has this exit code too.
      return EXIT_USAGE
    }
    const path = parsed.arguments.value('--worker-config') ?? ''
    if (path.trim() === '') throw programUsageError(commandLine, '--worker-config must be specified and non-blank')
    await create(path, io)
    io.out('Command executed successfully\n')
    return 0
  } catch (error) {
    const isUsage = error instanceof UsageError
    const isSettings = error instanceof (await import('@odradek/connect')).ConfigError
    io.err(`${isUsage || isSettings ? '' : 'Unexpected error: '}${messageOf(error)}\n`)
    return isUsage ? EXIT_USAGE : isSettings ? EXIT_SETTINGS : EXIT_FAILED
  }
}

async function create(path: string, io: ToolIo): Promise<void> {
  const { ConfigError, defineInternalTopic } = await import('@odradek/connect')
  const { clientSettings: ofClients, parseSettingsFile } = await import('@odradek/server/connect/worker-command')
  let given: Settings
  try {
    given = parseSettingsFile(Buffer.from(readBytes(path, io)))
  } catch (cause) {
    throw new ConfigError(`Unable to read worker config at ${path}`, { cause })
  }
  io.out('Parsed arguments and loaded worker properties\nSubcommand: create\n')
  const worker = Object.fromEntries(await clientSettings(new Map(Object.entries(given)), io))
  // All settings are checked before the first topic is created.
  const topics = (['offset', 'config', 'status'] as const).map((purpose) => ({
    purpose,
    topic: defineInternalTopic(worker, purpose)
  }))
  const bootstrapServer = worker['bootstrap.servers']
  if (bootstrapServer === undefined) throw new ConfigError(`${path} must specify the cluster in bootstrap.servers`)
  io.out('Running create command for internal topics\nAdmin properties loaded for topic admin\n')
  await withAdmin({ bootstrapServer, defaults: ofClients(worker) }, io, async (admin) => {
    for (const { purpose, topic } of topics) {
      printIgnored(worker, purpose, io)
      const outcome = (await createIfMissing(admin, topic)) ? 'Created internal topic' : 'Internal topic already exists'
      io.out(`${outcome}: ${topic.name}\n`)
    }
  })
}

function printIgnored(worker: Settings, purpose: string, io: ToolIo): void {
  const ignore = (name: string, reason: string): void => {
    if (worker[name] !== undefined) io.out(`Ignoring '${name}=${worker[name]}' setting, since ${reason}\n`)
  }
  if (purpose === 'config') ignore('config.storage.partitions', 'config topic partitions is always 1')
  ignore(`${purpose}.storage.cleanup.policy`, 'compaction is always used')
}

async function createIfMissing(admin: Admin, topic: NewTopic): Promise<boolean> {
  const error = (await admin.createTopics([topic]).outcomes()).errors.get(topic.name)
  if (error !== undefined && error.code !== 'TOPIC_ALREADY_EXISTS') throw error
  return error === undefined
}
