// kafka-leader-election: starts elections of partition leaders. Flags, output and exit codes are those of Kafka's tool.

import type { Admin, KafkaError, TopicPartition } from '@odradek/client'
import { executionException, partitionOrder, runtimeException } from '../java.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { JsonInput, readFile } from '../tool/json-input.ts'
import { helpAndVersion, type OptionSpec, type Options } from '../tool/options.ts'
import { runOptionsTool } from '../tool/options-tool.ts'
import { firstOf, javaError, keyOf, processIo, ToolError, type ToolIo, unreachable, withAdmin } from '../tool/tool.ts'

const specs: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'host:port' },
    description: `${BROKERS_HELP} Required.`
  },
  {
    name: 'admin.config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'Config file' },
    description: CLIENT_FILE_HELP
  },
  {
    name: 'path-to-json-file',
    argument: { type: 'String', name: 'Path to JSON file' },
    description: 'Select the partitions in a file such as:\n{"partitions": [{"topic": "orders", "partition": 0}]}'
  },
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic name' },
    description: 'Select one partition of this topic. Needs --partition.'
  },
  {
    name: 'partition',
    argument: { type: 'Integer', name: 'partition id' },
    description: 'The partition of --topic.'
  },
  {
    name: 'all-topic-partitions',
    description: 'Select every partition that needs an election.'
  },
  {
    name: 'election-type',
    argument: { type: 'String', pattern: '[PREFERRED,UNCLEAN]', name: 'election type' },
    description:
      'preferred returns leadership to the first replica of a partition, if it is in sync. unclean gives a partition without a leader to a replica that may be out of sync, which can lose records. Required.'
  }
]

const purpose = `Elects partition leaders. Select partitions with one of --all-topic-partitions, --topic and --path-to-json-file.

Example:
  kafka-leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions
`

export function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  return runOptionsTool({ specs, purpose, run }, argv, io)
}

type ElectionType = 'PREFERRED' | 'UNCLEAN'

const failed = (message: string): ToolError =>
  new ToolError(message, 'org.apache.kafka.tools.AdminCommandFailedException')

async function run(options: Options, io: ToolIo): Promise<number> {
  validate(options)
  const electionType = parseElectionType(options.value('election-type') as string)
  const partitions = parsePartitions(options, io)
  if (options.has('admin.config'))
    io.out(
      'Option --admin.config has been deprecated and will be removed in a future version. Use --command-config instead.\n'
    )
  const target = {
    bootstrapServer: options.value('bootstrap-server'),
    commandConfig: options.value('admin.config') ?? options.value('command-config'),
    defaults: { 'default.api.timeout.ms': '30000', 'request.timeout.ms': '15000' }
  }
  await withAdmin(target, io, (admin) => elect(admin, { electionType, partitions }, io))
  return 0
}

function validate(options: Options): void {
  const missing = ['bootstrap-server', 'election-type'].filter((name) => !options.has(name))
  if (missing.length > 0) throw failed(`Missing required option(s): ${missing.join(', ')}`)
  options.exclude('admin.config', ['command-config'])
  const scopes = ['topic', 'all-topic-partitions', 'path-to-json-file']
  if (scopes.filter((name) => options.has(name)).length !== 1)
    throw failed(`One and only one of the following options is required: ${scopes.join(', ')}`)
  const topic = options.has('topic')
  const partition = options.has('partition')
  if (topic && !partition) throw failed('Missing required option(s): partition')
  if (partition && !topic) throw failed('Option partition is only allowed if topic is used')
}

function parseElectionType(text: string): ElectionType {
  const type = (['PREFERRED', 'UNCLEAN'] as const).find((one) => one === text.toUpperCase())
  if (type !== undefined) return type
  throw new ToolError(
    `Cannot parse argument '${text}' of option election-type`,
    'joptsimple.OptionArgumentConversionException'
  )
}

/** undefined means all partitions. */
function parsePartitions(options: Options, io: ToolIo): TopicPartition[] | undefined {
  const path = options.value('path-to-json-file')
  if (path !== undefined) return partitionsIn(path, io)
  const topic = options.value('topic')
  const partition = options.integer('partition')
  return topic === undefined || partition === undefined ? undefined : [{ topic, partition }]
}

function partitionsIn(path: string, io: ToolIo): TopicPartition[] {
  const partitions = runtime(() => {
    const text = readFile(path, io)
    const list = JsonInput.parse(text, 'Replica election data is empty').optional('partitions')
    if (list === undefined) throw failed('Replica election data is missing "partitions" field')
    return list
      .items()
      .map((one) => ({ topic: one.field('topic').string(), partition: one.field('partition').integer() }))
  })
  const keys = partitions.map(keyOf)
  const repeated = new Set(keys.filter((key, index) => keys.indexOf(key) !== index))
  if (repeated.size === 0) return partitions
  const shown = partitionOrder(
    partitions.filter((one, index) => repeated.has(keyOf(one)) && keys.indexOf(keyOf(one)) === index)
  )
  throw failed(`Replica election data contains duplicate partitions: [${shown.map(keyOf).join(', ')}]`)
}

/** Kafka's tool wraps errors in the file in another exception. */
function runtime<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof ToolError && error.javaClass.startsWith('org.apache')) throw error
    throw runtimeException(error)
  }
}

interface Election {
  readonly electionType: ElectionType
  readonly partitions: readonly TopicPartition[] | undefined
}

async function elect(admin: Admin, { electionType, partitions }: Election, io: ToolIo): Promise<void> {
  let results: { readonly values: ReadonlyMap<string, void>; readonly errors: ReadonlyMap<string, KafkaError> }
  try {
    results = await admin.electLeaders(electionType, partitions).outcomes()
  } catch (error) {
    throw explained(error, io)
  }
  const elected = inOrder(results.values.keys())
  const noop = inOrder(
    [...results.errors].flatMap(([key, error]) => (error.code === 'ELECTION_NOT_NEEDED' ? [key] : []))
  )
  const notElected = inOrder(results.errors.keys()).filter((key) => !noop.includes(key))
  if (elected.length > 0)
    io.out(`Successfully completed leader election (${electionType}) for partitions ${elected.join(', ')}\n`)
  if (noop.length > 0) io.out(`Valid replica already elected for partitions ${noop.join(', ')}\n`)
  for (const key of notElected)
    io.out(
      `Error completing leader election (${electionType}) for partition: ${key}: ${javaError(results.errors.get(key))}\n`
    )
  if (notElected.length > 0) throw failed(`${notElected.length} replica(s) could not be elected`)
}

function explained(error: unknown, io: ToolIo): unknown {
  const { code } = firstOf(error) as { code?: string }
  const messages: Readonly<Record<string, string>> = {
    REQUEST_TIMED_OUT: 'Timeout waiting for election results',
    CLUSTER_AUTHORIZATION_FAILED: 'Not authorized to perform leader election'
  }
  const message = messages[code ?? '']
  if (message === undefined) return runtimeException(executionException(unreachable('electLeaders', error)))
  io.out(`${message}\n`)
  return failed(message)
}

/** Keys of partitions in the order of Kafka's tool. */
function inOrder(keys: Iterable<string>): string[] {
  const partitions = [...keys].map((key) => {
    const dash = key.lastIndexOf('-')
    return { topic: key.slice(0, dash), partition: Number(key.slice(dash + 1)) }
  })
  return partitionOrder(partitions).map(keyOf)
}
