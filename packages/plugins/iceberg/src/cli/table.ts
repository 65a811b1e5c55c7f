// odradek table: streams a topic into an Iceberg table, using the Connect sink without a worker.
import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import {
  type CommandArguments,
  type CommandHost,
  type CommandSpec,
  copyReason,
  counted,
  errorText,
  hasReason,
  OdradekError,
  shellWord,
  usageError,
  withoutLogin
} from '@odradek/base'
import type { Kafka, TopicPartitionOffset } from '@odradek/client'
import { adminConfigDefinitions, consumerConfigDefinitions } from '@odradek/config'
import type { Logger } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import {
  type Advise,
  COLUMN_SETTING,
  FOLLOW_COLUMNS_SETTING,
  type FollowOptions,
  followTopic,
  type Preview,
  previewTable,
  RECORD_COLUMNS,
  REKEY_SETTING,
  RENAME_SETTING,
  RETYPE_SETTING
} from '../command/follow-topic.ts'

const MISFITS_SHOWN_MAX = 10
const LARGE_RECORDS = { 'max.request.size': 128 << 20, 'buffer.memory': 128 << 20 }

/** The cluster that the shared options select. */
export interface Connection {
  readonly kafka: Kafka
  /** The client settings, under Kafka's names. */
  readonly settings: Readonly<Record<string, string>>
  readonly logger: Logger
  readonly reporter: Reporter
  readonly openRegistry: FollowOptions['openRegistry']
  /** The message for a missing topic, with a suggestion from `existing`. */
  noSuchTopic(topic: string, existing: string[]): string
}

type Reporter = FollowOptions['reporter'] & { clear(): void }

export interface TableHost extends CommandHost {
  withCluster(use: (connection: Connection) => Promise<number>): Promise<number>
}

export const usesRegistry = true

export const spec: CommandSpec = {
  usage: 'table TOPIC',
  about:
    'Writes a topic to an Iceberg table until it is stopped. Columns come from registered schemas or JSON. Each run resumes where the last one ended.',
  least: 1,
  most: 1,
  exitCodes: { 1: 'a record does not fit, the topic has lost records, or the command failed for another reason' },
  options: {
    to: {
      value: 'LOCATION',
      help: 'a folder or s3://BUCKET/PREFIX; with --catalog, the warehouse, if the catalog needs one'
    },
    catalog: { value: 'URL', help: 'a REST catalog; its token may be in ODRADEK_CATALOG_TOKEN' },
    name: { value: 'TABLE', help: 'default: the topic with _ for dots; in a catalog, in the namespace default' },
    'partition-by': { value: 'TERMS', help: "the partitions of a new table: 'day(at),region'" },
    upsert: { help: "keep the last row of each key; apply tombstones and Debezium's changes" },
    key: { value: 'COLUMNS', help: "with --upsert: the columns of the key (default: the fields of the records' keys)" },
    'follow-columns': { help: 'with --upsert: drop a column when the PostgreSQL source does' },
    preview: { help: 'print the columns that the table would get from the next records, and write nothing' },
    column: {
      value: 'FIELD=TYPE',
      isMany: true,
      help: "the type of a field's column, such as timestamptz or decimal(10,2); json or map stores a subtree in one column"
    },
    omit: { value: 'FIELD', isMany: true, help: 'exclude a field' },
    add: { value: 'PARTS', isMany: true, help: `add columns for the record's own ${RECORD_COLUMNS.join(',')}` },
    retype: {
      value: 'FIELD',
      isMany: true,
      help: 'when a value does not fit, keep the column as FIELD_v1 and make a new one'
    },
    rename: { value: 'OLD=NEW', isMany: true, help: 'rename a column when its field has the new name' },
    rekey: { help: 'with --upsert: adopt a changed record key that comes without a snapshot' },
    'accept-loss': { help: 'continue even if the topic has lost records that the table needs' },
    interval: { value: 'SECONDS', help: 'the time between commits (default: 60)' },
    'exit-at-end': { short: 'e', help: 'stop at the current end of the partitions' },
    'skip-bad': { help: 'report and skip records that do not fit (default: stop at the first)' },
    'dead-letters': { value: 'TOPIC', help: 'skip such records, and keep them in this topic' },
    sink: { value: 'KEY=VALUE', isMany: true, help: 'set a setting of the Iceberg sink; can be repeated' }
  }
}

function sinkSettings(args: CommandArguments, io: CommandHost): Record<string, string> {
  const catalog = args.text('catalog')
  // This folder contains no table, so the preview shows a new table.
  const to =
    args.text('to') ?? (args.has('preview') && !catalog ? join(tmpdir(), `odradek-${randomUUID()}`) : undefined)
  if (!to && !catalog) throw usageError('Specify the table location with --to or --catalog')
  for (const name of ['key', 'rekey', 'follow-columns']) {
    if (args.has(name) && !args.has('upsert')) throw usageError(`--${name} needs --upsert`)
  }
  if (args.text('dead-letters') === args.rest[0])
    throw usageError('--dead-letters needs another topic than the one that is read')
  const isFolder = to !== undefined && catalog === undefined && !/^s3:\/\/[^/]/.test(to)
  if (isFolder && /^\w\w+:\//.test(to)) throw usageError(`--to is a folder or s3://BUCKET/PREFIX, not "${to}"`)
  return {
    name: 'odradek-table',
    'iceberg.tables': args.text('name') ?? `${catalog ? 'default.' : ''}${args.rest[0].replaceAll('.', '_')}`,
    'iceberg.catalog.type': catalog ? 'rest' : 'hadoop',
    'iceberg.catalog.uri': catalog ?? '',
    'iceberg.catalog.warehouse': isFolder ? resolve(io.cwd, to).split(sep).join('/') : (to ?? ''),
    'iceberg.catalog.token': io.env.ODRADEK_CATALOG_TOKEN ?? '',
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.tables.schema-force-optional': 'true',
    'iceberg.tables.time-types-enabled': 'true',
    'iceberg.tables.text-fallback-enabled': 'true',
    'iceberg.tables.default-partition-by': args.text('partition-by') ?? '',
    'iceberg.tables.default-id-columns': args.text('key') ?? '',
    'iceberg.tables.upsert-mode-enabled': String(args.has('upsert')),
    'iceberg.control.commit.interval-ms': String(1000 * (args.number('interval') ?? 60)),
    ...(args.has('exit-at-end') && { 'max.retries': '3' }),
    ...columnSettings(args),
    ...args.pairs('sink')
  }
}

function columnSettings(args: CommandArguments): Record<string, string> {
  const named = (prefix: string, pairs: readonly (readonly [string, string])[]) =>
    pairs.map(([field, value]) => {
      if (value.trim() === '') throw usageError(`Nothing follows ${field}=`)
      return [prefix + field, value]
    })
  const each = (option: string, value: string) => args.texts(option).map((field) => [field, value] as const)

  return Object.fromEntries([
    ...named(COLUMN_SETTING, [...args.entries('column'), ...each('omit', 'omit')]),
    ...named(RETYPE_SETTING, each('retype', 'true')),
    ...named(RENAME_SETTING, args.entries('rename')),
    ...(args.has('follow-columns') ? [[FOLLOW_COLUMNS_SETTING, 'true']] : []),
    [REKEY_SETTING, String(args.has('rekey'))],
    ['iceberg.tables.record-columns', args.texts('add').join()]
  ])
}

const SETTING_OPTIONS: Readonly<Record<string, string>> = {
  'iceberg.tables': '--name',
  'iceberg.tables.default-id-columns': '--key',
  'iceberg.tables.default-partition-by': '--partition-by',
  'iceberg.tables.record-columns': '--add'
}

function toOption([name, value]: readonly [string, string]): string {
  const field = (prefix: string) => name.slice(prefix.length)
  if (name.startsWith(COLUMN_SETTING) && value === 'omit') return `--omit ${shellWord(field(COLUMN_SETTING))}`
  if (name.startsWith(COLUMN_SETTING)) return `--column ${shellWord(`${field(COLUMN_SETTING)}=${value}`)}`
  if (name.startsWith(RENAME_SETTING)) return `--rename ${shellWord(`${field(RENAME_SETTING)}=${value}`)}`
  if (name.startsWith(RETYPE_SETTING)) return `--retype ${shellWord(field(RETYPE_SETTING))}`
  if (name === FOLLOW_COLUMNS_SETTING && value === 'true') return '--follow-columns'
  if (name === REKEY_SETTING) return '--rekey'
  return name in SETTING_OPTIONS
    ? `${SETTING_OPTIONS[name]} ${shellWord(value)}`
    : `--sink ${shellWord(`${name}=${value}`)}`
}

const advise: Advise = (...settings) => `add ${settings.map(toOption).join(' ')}`

/** The sink's errors refer to connector settings, so translate them to this command's options. */
function describeError(error: unknown): string {
  if (hasReason(error, 'UPSERT_KEY_MISSING')) return 'Upserts need --key COLUMNS, or records whose keys have fields'
  if (hasReason(error, 'SETTING_INVALID') && error.details.setting in SETTING_OPTIONS) {
    return `Invalid value for ${SETTING_OPTIONS[error.details.setting]}: ${error.details.problem}`
  }
  return errorText(error)
}

/** For a table in a folder, a reader finds the current version by itself. */
function readerLines(
  { location, metadataLocation }: { location: string; metadataLocation: string },
  settings: Record<string, string>
): string {
  const { 'iceberg.catalog.uri': uri, 'iceberg.catalog.warehouse': warehouse, 'iceberg.tables': name } = settings
  const quote = JSON.stringify
  const python = uri
    ? `RestCatalog("lake", uri=${quote(withoutLogin(uri))}${warehouse && `, warehouse=${quote(warehouse)}`}).load_table(${quote(name)})`
    : `StaticTable.from_metadata(${quote(location)})`
  const path = (uri ? metadataLocation : location).replaceAll("'", "''")
  return `DuckDB:    SELECT * FROM iceberg_scan('${path}');\npyiceberg: ${python}.scan().to_arrow()\n`
}

/** Fails if a record would not fit, as the real run would. */
function printPreview(
  { columns, recordCount, notes, misfits }: Preview,
  args: CommandArguments,
  io: CommandHost,
  reporter: Reporter
): number {
  const width = columns.reduce((widest, { name }) => Math.max(widest, JSON.stringify(name).length - 2), 0)
  const isChanged = columns.some(({ isNew }) => !isNew)
  for (const { name, type, isKey, isNew } of columns) {
    const marks = [isKey && 'key', isChanged && isNew && 'new'].filter(Boolean).join(', ')
    io.out(`${JSON.stringify(name).slice(1, -1).padEnd(width)}  ${type}${marks && ` (${marks})`}\n`)
  }

  for (const line of [...notes, ...misfits.slice(0, MISFITS_SHOWN_MAX)]) reporter.warn(line)
  const bad = misfits.length > 0 ? `, of which ${misfits.length} would not fit` : ''
  reporter.warn(`The preview examined ${counted(recordCount, 'record')}${bad}. Nothing was written.`)
  return misfits.length > 0 && !skipsBad(args) ? 1 : 0
}

const skipsBad = (args: CommandArguments): boolean => args.has('skip-bad') || args.has('dead-letters')

export async function run(args: CommandArguments, io: TableHost): Promise<number> {
  const [topic] = args.rest
  const settings = sinkSettings(args, io)

  return await io.withCluster(async ({ kafka, settings: client, logger, reporter, openRegistry, noSuchTopic }) => {
    const known = (definitions: { has(name: string): boolean }) =>
      Object.fromEntries(Object.entries(client).filter(([name]) => definitions.has(name)))
    const resets: TopicPartitionOffset[] = []
    const consumerOptions = {
      // Offset requests queue behind a long-polling fetch, and with --exit-at-end there is no need to wait for records.
      ...(args.has('exit-at-end') && { 'fetch.max.wait.ms': 20 }),
      ...known(consumerConfigDefinitions),
      'allow.auto.create.topics': false,
      'auto.offset.reset': 'earliest',
      'enable.auto.commit': false,
      'isolation.level': 'read_committed'
    } as const
    const consumer = kafka.consumer({ ...consumerOptions, onOffsetReset: (position) => resets.push(position) })
    if ((await consumer.partitionsFor(topic)).length === 0)
      throw usageError(noSuchTopic(topic, [...(await consumer.listTopics()).keys()]))

    const { forCopies } = await import('@odradek/client/internal')
    const letterTopic = args.text('dead-letters')
    const options: FollowOptions = {
      topic,
      settings,
      consumer,
      reporter,
      advise,
      signal: io.signal,
      stopsAtEnd: args.has('exit-at-end'),
      losses: {
        admin: kafka.admin(known(adminConfigDefinitions)),
        isAccepted: args.has('accept-loss'),
        takeResets: () => resets.splice(0),
        createConsumer: () => kafka.consumer(consumerOptions)
      },
      skipsMisfits: skipsBad(args),
      // The broker limits the size of a dead letter.
      deadLetters:
        letterTopic === undefined
          ? undefined
          : { topic: letterTopic, producer: forCopies(kafka.producer(LARGE_RECORDS)) },
      openRegistry,
      onReadable: (found) => {
        reporter.clear()
        io.out(readerLines(found, settings))
      }
    }
    const world = createNodeWorld({ logger, onHalt: () => {} })
    const fail = (error: Error & { code?: string }): never => {
      reporter.clear()
      throw error.code === 'USAGE'
        ? error
        : new OdradekError('TOOL_FAILED', describeError(error), { ...copyReason(error), cause: error })
    }

    if (args.has('preview')) {
      const preview = await previewTable(world, options).catch(fail)
      reporter.clear()
      return printPreview(preview, args, io, reporter)
    }

    const { read, skipped } = await followTopic(world, options).catch(fail)
    reporter.warn(
      `${counted(read, 'record')} read into ${settings['iceberg.tables']}${skipped > 0 ? `, ${skipped} skipped` : ''}.`
    )
    return 0
  })
}
