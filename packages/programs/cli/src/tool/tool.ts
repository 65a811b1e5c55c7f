// The common part of the kafka-* commands: input and output, the connection that their flags describe, and Java's names
// of errors, which Kafka's tools print.

import { subscribe } from 'node:diagnostics_channel'
import { addAbortSignal, type Readable } from 'node:stream'
import {
  errorText,
  hasReason,
  isQuoted,
  KAFKA_VERSION,
  OdradekError,
  QUOTES_HINT,
  topicPartitionKey
} from '@odradek/base'
import type { Admin, AdminOptions, KafkaError, TopicPartition } from '@odradek/client'
import { Pattern } from '@odradek/java'
import { advertisedHint } from './advertised.ts'
import { openStandardInput } from './standard-input.ts'
import { StandardOutput } from './standard-output.ts'
import { escapeControls } from './terminal-text.ts'
import { readBytes, ToolError, type ToolIo } from './tool-io.ts'

export { isInternalTopic } from '@odradek/base'
export { watchAdvertised } from './advertised.ts'
export { withoutMark } from './input-text.ts'
export { digits } from './json-lines.ts'
export { OPEN_RECORDS_MAX, OpenRecords } from './open-records.ts'
export { escapeControls } from './terminal-text.ts'
export { clientEnvironment, readBytes, readInput, ToolError, type ToolIo } from './tool-io.ts'

let interrupted: AbortSignal | undefined
let input: Readable | undefined
let output: StandardOutput | undefined
let standardError: NodeJS.WriteStream | undefined

const standardOutput = (): StandardOutput => (output ??= new StandardOutput())

export const processIo: ToolIo = {
  out(data, options) {
    standardOutput().write(process.stdout.isTTY && !options?.isStyled ? escapeControls(data) : data)
  },
  drained: () => standardOutput().drained(),
  err(text, options) {
    // the reader of this stream may close it too (`2>&1 | head -1`)
    standardError ??= process.stderr.on('error', () => {})
    standardError.write(standardError.isTTY && !options?.isStyled ? escapeControls(text) : text)
  },
  /** Ends with an AbortError when the user interrupts. */
  get input() {
    input ??= openStandardInput()
    return addAbortSignal(this.signal, input)
  },
  /** Created lazily: a command that never reads this property is terminated by the signal's default action. */
  get signal() {
    interrupted ??= untilInterrupted()
    return interrupted
  },
  cwd: process.cwd(),
  get isTerminal() {
    return process.stdin.isTTY && process.stdout.isTTY
  }
}

function untilInterrupted(): AbortSignal {
  const controller = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, () => controller.abort(name))
  return controller.signal
}

/** Java's tools have this exit code after an interrupt, even after a clean stop. */
export const exitCodeOf = ({ reason }: AbortSignal): number =>
  reason === 'SIGTERM' ? 143 : reason === 'SIGHUP' ? 129 : 130

/** The release of Kafka whose tools these commands follow. */
export { KAFKA_VERSION }
export const KAFKA_COMMIT = 'odradek'

export interface Target {
  readonly bootstrapServer?: string
  readonly bootstrapController?: string
  readonly commandConfig?: string
  /** Settings that the file may change. */
  readonly defaults?: Readonly<Record<string, string>>
}

export async function withAdmin<T>(target: Target, io: ToolIo, use: (admin: Admin) => Promise<T>): Promise<T> {
  const given = target.commandConfig === undefined ? {} : await readCommandConfig(target.commandConfig, io)
  const { openAdmin } = await import('@odradek/client/internal')
  const bootstrap =
    target.bootstrapController === undefined
      ? { 'bootstrap.servers': target.bootstrapServer }
      : { 'bootstrap.controllers': target.bootstrapController }
  const logger = { isEnabled: () => false, log: () => {} }
  warnOfUnreachableBrokers('AdminClient', target.bootstrapServer, io)
  const settings: AdminOptions = { ...target.defaults, ...given, ...bootstrap }
  await using admin = opened(() => openAdmin(settings, logger, io.world))
  return await use(admin)
}

function opened(open: () => Admin): Admin {
  try {
    return open()
  } catch (error) {
    throw new ToolError(
      `Failed to create new KafkaAdminClient: ${messageOf(error)}`,
      'org.apache.kafka.common.KafkaException'
    )
  }
}

/** Files are often shared by different kinds of clients: settings of another kind cause a warning, not an error. */
async function readCommandConfig(path: string, io: ToolIo): Promise<Record<string, string>> {
  const { adminConfigDefinitions, parseProperties } = await import('@odradek/config')
  const entries = [...(await clientSettings(parseProperties(readBytes(path, io), path), io))]
  const unused = entries.filter(([name]) => !adminConfigDefinitions.has(name)).map(([name]) => name)
  if (unused.length > 0)
    io.err(`WARN ${path}: these are not settings of an admin client and have no effect: ${unused.join(', ')}\n`)
  return Object.fromEntries(entries.filter(([name]) => adminConfigDefinitions.has(name)))
}

/**
 * The settings for a new client: with resolved references, and with the credentials that Java's programs get
 * separately.
 */
export async function clientSettings(
  given: ReadonlyMap<string, string>,
  io: ToolIo
): Promise<ReadonlyMap<string, string>> {
  for (const [name, value] of given) {
    if (isQuoted(value)) io.err(`WARN ${name}: ${QUOTES_HINT}\n`)
  }
  const settings = await withoutReferences(given, io)
  if ((io.env ?? process.env).KAFKA_OPTS === undefined) return settings
  const { withJaasFile } = await import('./jaas-file.ts')
  return withJaasFile(settings, io)
}

/** Replaces references (config.providers) by their values. */
export async function withoutReferences(
  given: ReadonlyMap<string, string>,
  io: ToolIo
): Promise<ReadonlyMap<string, string>> {
  if (!given.has('config.providers')) return given
  const [config, world] = await Promise.all([import('@odradek/config'), import('@odradek/world/node')])
  try {
    const { texts, warnings } = config.resolveConfigProviders(
      given,
      world.createNodeProviderSources({ cwd: io.cwd, env: io.env })
    )
    for (const warning of warnings) io.err(`WARN ${warning}\n`)
    return new Map([...texts].filter(([name]) => !config.isProviderSetting(name)))
  } catch (error) {
    if ((error as OdradekError).code !== 'CONFIG_INVALID') throw error
    throw new ToolError((error as Error).message, 'org.apache.kafka.common.config.ConfigException')
  }
}

/** The result of one call of the admin, with the error message of Kafka's tools. */
export async function call<T>(name: string, made: PromiseLike<T>): Promise<T> {
  try {
    return await made
  } catch (error) {
    throw unreachable(name, error)
  }
}

/** Converts the error for an unreachable broker to the text of Java's admin client; other errors stay unchanged. */
export function unreachable(name: string, error: unknown): unknown {
  const { code } = firstOf(error) as { code?: string }
  if (code !== 'REQUEST_TIMED_OUT') return error
  return new ToolError(
    `Timed out waiting for a node assignment. Call: ${name}`,
    'org.apache.kafka.common.errors.TimeoutException'
  )
}

/** The first error of a call for several items. */
export function firstOf(error: unknown): unknown {
  const errors = (error as { errors?: unknown } | null)?.errors
  return errors instanceof Map ? [...errors.values()][0] : error
}

export function messageOf(error: unknown): string {
  const first = firstOf(error)
  // Kafka's tools print the broker's message, without the permission that the client has added.
  const isClusterDenial = hasReason(first, 'PERMISSION_MISSING') && first.details.resourceType === 'cluster'
  return errorText((isClusterDenial && first.cause) || first)
}

/** Kafka's exceptions whose name does not follow from the error code. */
const exceptions: Readonly<Record<string, string>> = {
  CORRUPT_MESSAGE: 'CorruptRecordException',
  DELEGATION_TOKEN_AUTH_DISABLED: 'DelegationTokenDisabledException',
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: 'UnsupportedByAuthenticationException',
  DUPLICATE_SEQUENCE_NUMBER: 'DuplicateSequenceException',
  FETCH_SESSION_TOPIC_ID_ERROR: 'FetchSessionTopicIdException',
  INVALID_CONFIG: 'InvalidConfigurationException',
  INVALID_PRODUCER_ID_MAPPING: 'InvalidPidMappingException',
  INVALID_REGULAR_EXPRESSION: 'InvalidRegularExpression',
  INVALID_TRANSACTION_TIMEOUT: 'InvalidTxnTimeoutException',
  KAFKA_STORAGE_ERROR: 'KafkaStorageException',
  MESSAGE_TOO_LARGE: 'RecordTooLargeException',
  NON_EMPTY_GROUP: 'GroupNotEmptyException',
  OFFSET_METADATA_TOO_LARGE: 'OffsetMetadataTooLarge',
  OUT_OF_ORDER_SEQUENCE_NUMBER: 'OutOfOrderSequenceException',
  RECORD_LIST_TOO_LARGE: 'RecordBatchTooLargeException',
  REQUEST_TIMED_OUT: 'TimeoutException',
  STALE_CONTROLLER_EPOCH: 'ControllerMovedException',
  TOPIC_ALREADY_EXISTS: 'TopicExistsException',
  UNKNOWN_SERVER_ERROR: 'UnknownServerException'
}

/** `org.apache.kafka.common.errors.TopicExistsException: Topic 'a' already exists.` */
export function javaError(error: unknown): string {
  const first = firstOf(error)
  return `${javaClassName(first)}: ${first instanceof ToolError ? first.message : messageOf(first)}`
}

export function javaClassName(error: unknown): string {
  const first = firstOf(error)
  if (first instanceof ToolError) return first.javaClass
  return `org.apache.kafka.common.errors.${exceptionName((first as KafkaError).code ?? 'UNKNOWN_SERVER_ERROR')}`
}

/** The last line of a Java tool's stack trace, with the cause of an unreadable file or an impossible move. */
export function causeLine(error: unknown): string {
  const cause = error instanceof ToolError ? error.cause : undefined
  return cause instanceof OdradekError ? `Caused by: ${javaError(cause)}\n` : ''
}

export function exceptionName(code: string): string {
  const words = code
    .replace(/_(FAILED|FAILURE|EXCEPTION)$/, '')
    .toLowerCase()
    .split('_')
  return exceptions[code] ?? `${words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('')}Exception`
}

/** Logs like Kafka's tools: a line with the time on standard error. */
export function logError(io: ToolIo, text: string, logger: string): void {
  io.err(`[${timeOfLog()}] ERROR ${text} (${logger})\n`)
}

export function logWarning(io: ToolIo, text: string, logger: string): void {
  io.err(`[${timeOfLog()}] WARN ${text} (${logger})\n`)
}

/** Now, in local time: `2026-11-21 10:07:08,504`. */
export function timeOfLog(): string {
  const now = new Date()
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString()
  return `${local.slice(0, 19).replace('T', ' ')},${local.slice(20, 23)}`
}

const WARNING_INTERVAL_MS = 5_000
let warnsOfBrokers = false

/**
 * Reports from time to time why nothing happens while no broker responds; the command itself retries until its timeout.
 * `client` is the name in the format of Kafka's tools: `Producer clientId=console-producer`.
 */
export function warnOfUnreachableBrokers(client: string, bootstrapServers: string | undefined, io: ToolIo): void {
  // Several commands in one process share the log, and their clients could not be told apart.
  if (io !== processIo || warnsOfBrokers) return
  warnsOfBrokers = true
  let nextMs = 0
  subscribe('odradek:connection:error', (message) => {
    if (Date.now() < nextMs) return
    nextMs = Date.now() + WARNING_INTERVAL_MS
    const { address, error } = message as { address: string; error: Error }
    const hint = bootstrapServers === undefined ? undefined : advertisedHint(address, bootstrapServers)
    const reason = hint === undefined ? error.message : `${error.message}. ${hint}`
    io.err(`[${timeOfLog()}] WARN [${client}] Connection to ${address} could not be established: ${reason}\n`)
  })
}

/**
 * Kafka's list of topics as one expression: commas are alternatives, spaces and surrounding quotes are ignored. The
 * whole name must match.
 */
export function topicFilter(text: string): (topic: string) => boolean {
  const source = text
    .trim()
    .replaceAll(',', '|')
    .replaceAll(' ', '')
    .replace(/^["']+/, '')
    .replace(/["']+$/, '')
  let pattern: RegExp
  try {
    pattern = new Pattern(source).whole
  } catch {
    throw new ToolError(`${text} is an invalid regex.`, 'java.lang.RuntimeException')
  }
  return (topic) => pattern.test(topic)
}

/** The key of a partition in the client's results; the client's own function would load the client for `--help` too. */
export const keyOf: (topicPartition: TopicPartition) => string = topicPartitionKey
