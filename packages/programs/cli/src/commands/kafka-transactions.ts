// kafka-transactions: describes transactions and aborts hanging ones. Flags, output and exit codes are those of Kafka's
// tool.

import { OdradekError } from '@odradek/base'
import type { AbortTransactionSpec, Admin, ProducerState, TopicPartition } from '@odradek/client'
import { partitionOrder } from '../java.ts'
import { type Arguments, parseCommandLine } from '../tool/command-line.ts'
import type { Command, CommandLine, Option } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { table } from '../tool/table.ts'
import {
  KAFKA_COMMIT,
  KAFKA_VERSION,
  keyOf,
  messageOf,
  processIo,
  ToolError,
  type ToolIo,
  withAdmin
} from '../tool/tool.ts'
import { attempt, descriptionWords, failure, producersCall, producersWords } from './kafka-transactions-words.ts'

const topic: Option = { long: '--topic', required: true, help: 'The topic of the partition.' }
const partition: Option = { long: '--partition', type: 'Integer', required: true, help: 'The index of the partition.' }
const newBrokers = {
  title: 'select the transaction by offset',
  description: 'This needs brokers of Kafka 3.0 or later.'
}
const oldBrokers = {
  title: 'select the transaction by producer',
  description: 'This works with any broker, and needs all three options.'
}

const commands: readonly Command[] = [
  {
    name: 'list',
    help: 'Print each transactional id with its coordinator and state.',
    options: [
      {
        long: '--duration-filter',
        type: 'Long',
        help: 'List only transactions that have been open for more than this many milliseconds.'
      },
      { long: '--transactional-id-pattern', help: 'List only the ids that match this regular expression.' }
    ]
  },
  {
    name: 'describe',
    help: 'Print the state, timeout and partitions of a transaction.',
    description: 'Prints the latest transaction of a transactional id.',
    options: [{ long: '--transactional-id', required: true, help: 'The transactional.id of the producer.' }]
  },
  {
    name: 'describe-producers',
    help: 'Print the producers of a partition, and where their open transactions start.',
    options: [
      {
        long: '--broker-id',
        type: 'Integer',
        help: 'Ask this replica instead of the leader.'
      },
      topic,
      partition
    ]
  },
  {
    name: 'abort',
    help: 'Write an abort marker for a hanging transaction to one partition.',
    options: [
      topic,
      partition,
      { long: '--start-offset', type: 'Long', group: newBrokers, help: 'The StartOffset that find-hanging prints.' },
      {
        long: '--producer-id',
        type: 'Long',
        group: oldBrokers,
        help: 'The id of the producer that opened the transaction.'
      },
      { long: '--producer-epoch', type: 'Short', group: oldBrokers, help: 'Its current epoch.' },
      { long: '--coordinator-epoch', type: 'Integer', group: oldBrokers, help: 'The epoch of its coordinator.' },
      {
        long: '--if-hanging',
        flag: true,
        help: 'With --start-offset: refuse unless the transaction is proven to hang. Aborting a live transaction loses its records in this partition, although its producer commits successfully.'
      }
    ]
  },
  {
    name: 'find-hanging',
    help: 'Find transactions that are open in a partition, but that no coordinator will end.',
    options: [
      {
        long: '--broker-id',
        type: 'Integer',
        help: 'Search the replicas of this broker. Either this or --topic is required.'
      },
      {
        long: '--max-transaction-timeout',
        type: 'Integer',
        help: 'Skip producers that wrote within this many minutes; 15 if absent.'
      },
      { long: '--topic', help: 'Search this topic.' },
      { long: '--partition', type: 'Integer', help: 'Search only this partition of --topic.' }
    ]
  },
  {
    name: 'forceTerminateTransaction',
    help: 'Fence a producer, which aborts its open transaction.',
    description: 'Fences the producer of a transactional id, which aborts its open transaction.',
    options: [{ long: '--transactionalId', required: true, help: 'The transactional.id of the producer.' }]
  }
]

const commandLine: CommandLine = {
  program: 'kafka-transactions.sh',
  description: 'Inspects transactions, and aborts those that block read_committed consumers.',
  example: 'kafka-transactions --bootstrap-server localhost:9092 find-hanging --broker-id 1',
  commandsTitle: 'commands',
  commandsMetavar: 'COMMAND',
  options: [
    {
      long: '--version',
      short: '-v',
      isShortFirst: true,
      flag: true,
      isVersion: true,
      help: 'Print the Kafka version that this command is compatible with.'
    },
    {
      long: '--command-config',
      metavar: 'FILE',
      help: CLIENT_FILE_HELP
    },
    {
      long: '--bootstrap-server',
      metavar: 'host:port',
      required: true,
      help: BROKERS_HELP
    }
  ],
  commands
}

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const parsed = parseCommandLine(commandLine, argv)
    if ('help' in parsed) {
      io.out(parsed.help)
      // Kafka's tool has this exit code too.
      return 1
    }
    const { command, arguments: args } = parsed
    if (args.has('--version')) io.out(`${KAFKA_VERSION} (Commit:${KAFKA_COMMIT})\n`)
    else {
      const target = {
        bootstrapServer: args.value('--bootstrap-server'),
        commandConfig: args.value('--command-config')
      }
      io.out(await withAdmin(target, io, (admin) => actions[command](admin, args)))
    }
    return 0
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    const isFile = error instanceof ToolError && error.javaClass === 'java.nio.file.NoSuchFileException'
    io.err(`${messageOf(isFile ? failure('Failed to load admin client properties', error.message) : error)}\n`)
    return 1
  }
}

const actions: Readonly<Record<string, (admin: Admin, args: Arguments) => Promise<string>>> = {
  list,
  describe,
  'describe-producers': describeProducers,
  abort,
  async 'find-hanging'(admin, args) {
    const { findHanging } = await import('./kafka-transactions-hanging.ts')
    return await findHanging(admin, args)
  },
  async forceTerminateTransaction(admin, args) {
    const id = args.value('--transactionalId') as string
    const request = `InitProducerId request for transactionalId \`${id}\` failed`
    const why: Readonly<Record<string, string>> = {
      CLUSTER_AUTHORIZATION_FAILED: 'cluster authorization failure',
      TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'transactional ID authorization failure'
    }
    const what = `Failed to force terminate transactionalId \`${id}\``
    await attempt(
      'fenceProducer(api=FIND_COORDINATOR)',
      admin.forceTerminateTransaction(id),
      what,
      (code) => `${request} due to ${why[code] ?? 'unexpected error'}`
    )
    return ''
  }
}

async function list(admin: Admin, args: Arguments): Promise<string> {
  const options = {
    durationMs: args.integer('--duration-filter'),
    transactionalIdPattern: args.value('--transactional-id-pattern')
  }
  const found = await attempt(
    'listTransactions(api=METADATA)',
    admin.listTransactions(options),
    'Failed to list transactions'
  )
  return table(
    ['TransactionalId', 'Coordinator', 'ProducerId', 'TransactionState'],
    found.map(({ transactionalId, coordinatorId, producerId, state }) => [
      transactionalId,
      coordinatorId,
      producerId,
      state
    ])
  )
}

async function describe(admin: Admin, args: Arguments): Promise<string> {
  const id = args.value('--transactional-id') as string
  const what = `Failed to describe transaction state of transactional-id \`${id}\``
  const described = await attempt(
    'describeTransactions(api=FIND_COORDINATOR)',
    admin.describeTransactions([id]),
    what,
    descriptionWords(id)
  )
  const rows = [...described.values()].map((one) => [
    one.coordinatorId,
    id,
    one.producerId,
    one.producerEpoch,
    one.state,
    one.transactionTimeoutMs,
    one.transactionStartTimeMs ?? 'None',
    one.transactionStartTimeMs === undefined ? 'None' : Date.now() - one.transactionStartTimeMs,
    partitionOrder(one.topicPartitions).map(keyOf).join(',')
  ])
  const header = [
    'CoordinatorId',
    'TransactionalId',
    'ProducerId',
    'ProducerEpoch',
    'TransactionState',
    'TransactionTimeoutMs'
  ]
  return table([...header, 'CurrentTransactionStartTimeMs', 'TransactionDurationMs', 'TopicPartitions'], rows)
}

const parsePartition = (args: Arguments): TopicPartition => ({
  topic: args.value('--topic') as string,
  partition: args.integer('--partition') as number
})

async function listProducers(
  admin: Admin,
  one: TopicPartition,
  what: string,
  brokerId?: number
): Promise<readonly ProducerState[]> {
  const made = admin.describeProducers([one], { brokerId })
  const described = await attempt(producersCall(brokerId), made, what, producersWords(one, brokerId))
  return described.get(keyOf(one)) ?? []
}

async function describeProducers(admin: Admin, args: Arguments): Promise<string> {
  const one = parsePartition(args)
  const brokerId = args.integer('--broker-id')
  const where = brokerId === undefined ? 'leader' : `broker ${brokerId}`
  const producers = await listProducers(
    admin,
    one,
    `Failed to describe producers for partition ${keyOf(one)} on ${where}`,
    brokerId
  )
  return table(
    [
      'ProducerId',
      'ProducerEpoch',
      'LatestCoordinatorEpoch',
      'LastSequence',
      'LastTimestamp',
      'CurrentTransactionStartOffset'
    ],
    producers.map((producer) => [
      producer.producerId,
      producer.producerEpoch,
      producer.coordinatorEpoch ?? -1,
      producer.lastSequence,
      producer.lastTimestamp,
      producer.currentTransactionStartOffset ?? 'None'
    ])
  )
}

async function abort(admin: Admin, args: Arguments): Promise<string> {
  if (args.has('--if-hanging')) {
    const offset = args.integer('--start-offset')
    if (offset === undefined) throw new ToolError('The --if-hanging argument requires --start-offset to be provided')
    const { abortHanging } = await import('@odradek/operations/transactions')
    await abortHanging({ admin }, { ...parsePartition(args), offset })
    return ''
  }

  const spec = await abortSpec(admin, args)
  const { producerId, producerEpoch, coordinatorEpoch } = spec
  const text = `AbortTransactionSpec(topicPartition=${keyOf(spec)}, producerId=${producerId}, producerEpoch=${producerEpoch}, coordinatorEpoch=${coordinatorEpoch})`
  const why: Readonly<Record<string, string>> = {
    CLUSTER_AUTHORIZATION_FAILED: 'due to cluster authorization error',
    INVALID_PRODUCER_EPOCH: 'due an invalid producer epoch',
    TRANSACTION_COORDINATOR_FENCED: `since the provided coordinator epoch ${coordinatorEpoch} has been fenced by the active coordinator`
  }
  await attempt(
    'abortTransaction(api=METADATA)',
    admin.abortTransaction(spec),
    `Failed to abort transaction ${text}`,
    (code, message) => {
      return `WriteTxnMarkers request with ${text} failed ${why[code] ?? `due to unexpected error: ${message}`}`
    }
  )
  return ''
}

/** Finds the transaction by its first offset, or, with brokers before 3.0, by its producer. */
async function abortSpec(admin: Admin, args: Arguments): Promise<AbortTransactionSpec> {
  const one = parsePartition(args)
  const startOffset = args.integer('--start-offset')
  const producerId = args.integer('--producer-id')
  if (startOffset !== undefined) {
    const producers = await listProducers(admin, one, `Failed to validate producer state for partition ${keyOf(one)}`)
    const found = producers.find(({ currentTransactionStartOffset }) => currentTransactionStartOffset === startOffset)
    if (found === undefined)
      throw new ToolError(
        `Could not find any open transactions starting at offset ${startOffset} on partition ${keyOf(one)}`
      )
    const { producerId: id, producerEpoch, coordinatorEpoch = 0 } = found
    return { ...one, producerId: id, producerEpoch, coordinatorEpoch }
  }
  if (producerId === undefined)
    throw new ToolError(
      'The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)'
    )
  const producerEpoch = args.integer('--producer-epoch')
  const coordinatorEpoch = args.integer('--coordinator-epoch')
  if (producerEpoch === undefined) throw new ToolError('Missing required argument --producer-epoch')
  if (coordinatorEpoch === undefined) throw new ToolError('Missing required argument --coordinator-epoch')
  // -1 means that the coordinator has written nothing yet. 0 is not above the epoch of any coordinator.
  return { ...one, producerId, producerEpoch, coordinatorEpoch: Math.max(0, coordinatorEpoch) }
}
