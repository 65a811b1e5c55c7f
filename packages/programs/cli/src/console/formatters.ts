// Kafka's message formatters, by the names of their Java classes.
import { logError, ToolError, type ToolIo } from '../tool/tool.ts'
import { deserializerNamed, type TextDeserializer } from './deserializers.ts'
import type { OutputBuffer } from './output-buffer.ts'
import type { Formatter, PrintableRecord } from './printable-record.ts'
import { findSchemaType } from './schema-classes.ts'

export type FormatterConfig = Readonly<Record<string, string>>

const PACKAGE = 'org.apache.kafka.tools.consumer.'
/** The class names in Kafka 2 and 3, which still appear in books. The `$` must be quoted in a shell. */
const OLDER_NAMES = new Map([
  ['kafka.tools.DefaultMessageFormatter', 'DefaultMessageFormatter'],
  ['kafka.tools.LoggingMessageFormatter', 'LoggingMessageFormatter'],
  ['kafka.tools.NoOpMessageFormatter', 'NoOpMessageFormatter'],
  ['kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter', 'OffsetsMessageFormatter'],
  ['kafka.coordinator.group.GroupMetadataManager$GroupMetadataMessageFormatter', 'GroupMetadataMessageFormatter'],
  ['kafka.coordinator.transaction.TransactionLog$TransactionLogMessageFormatter', 'TransactionLogMessageFormatter']
])

/** Finds a formatter by its full class name. Throws for an unknown name. */
export async function formatterNamed(
  name: string,
  config: FormatterConfig,
  io: ToolIo,
  client: FormatterConfig = {}
): Promise<Formatter> {
  if (findSchemaType(name, 'Formatter') !== undefined) {
    const { schemaFormatter } = await import('./schema-tools.ts')
    return await schemaFormatter({ config, client, io }, (plain) => defaultFormatter(plain, io))
  }
  const short = name.startsWith(PACKAGE) ? name.slice(PACKAGE.length) : OLDER_NAMES.get(name)
  switch (short) {
    case 'DefaultMessageFormatter':
    // This formatter logs below the level of Kafka's tools, so nothing is visible.
    case 'LoggingMessageFormatter':
      return defaultFormatter(config, io)
    case 'NoOpMessageFormatter':
      return () => {}
    case 'OffsetsMessageFormatter':
    case 'GroupMetadataMessageFormatter':
    case 'TransactionLogMessageFormatter':
    case 'ShareGroupMessageFormatter': {
      const { coordinatorFormatter } = await import('./coordinator-formatters.ts')
      return coordinatorFormatter(short)
    }
    default:
      throw new ToolError(name, 'java.lang.ClassNotFoundException')
  }
}

type Column = (record: PrintableRecord, output: OutputBuffer) => void

function defaultFormatter(config: FormatterConfig, io: ToolIo): Formatter {
  const prints = (name: string): boolean => config[`print.${name}`]?.trim().toLowerCase() === 'true'
  const nullLiteral = Buffer.from(config['null.literal'] ?? 'null')
  const field = (name: 'key' | 'value' | 'headers'): ((bytes: Buffer | null, output: OutputBuffer) => void) => {
    const textOf = deserializer(config, `${name}.deserializer`, io)
    return (bytes, output) => {
      const text = textOf(bytes ?? nullLiteral)
      if (typeof text === 'string') output.text(text)
      else output.bytes(text)
    }
  }
  const key = field('key')
  const value = field('value')
  const header = field('headers')
  const headersSeparator = config['headers.separator'] ?? ','
  const columns: Column[] = []
  const add = (name: string, column: Column, isPrinted = prints(name)): void => {
    if (isPrinted) columns.push(column)
  }
  add('timestamp', ({ timestamp, timestampType }, output) =>
    output.text(timestampType === 'NoTimestampType' ? 'NO_TIMESTAMP' : `${timestampType}:${timestamp}`)
  )
  add('partition', ({ partition }, output) => output.text(`Partition:${partition}`))
  add('offset', ({ offset }, output) => output.text(`Offset:${offset}`))
  add('delivery', ({ deliveryCount }, output) => output.text(`Delivery:${deliveryCount ?? 'NOT_PRESENT'}`))
  // Kafka's console consumers pass records without the epoch.
  add('epoch', (_, output) => output.text('Epoch:NOT_PRESENT'))
  add('headers', ({ headers }, output) => {
    if (headers.length === 0) output.text('NO_HEADERS')
    headers.forEach((one, index) => {
      output.text(index === 0 ? `${one.key}:` : `${headersSeparator}${one.key}:`)
      header(one.value, output)
    })
  })
  add('key', ({ rawKey }, output) => key(rawKey, output))
  add(
    'value',
    ({ rawValue }, output) => value(rawValue, output),
    config['print.value'] === undefined || prints('value')
  )
  return inColumns(columns, config['key.separator'] ?? '\t', config['line.separator'] ?? '\n')
}

function inColumns(columns: readonly Column[], separator: string, lineEnd: string): Formatter {
  return (record, output) => {
    columns.forEach((column, index) => {
      if (index > 0) output.text(separator)
      column(record, output)
    })
    if (columns.length > 0) output.text(lineEnd)
  }
}

/**
 * The deserializer in the property, with the properties that have its name as a prefix; without one, the bytes are
 * unchanged.
 */
function deserializer(config: FormatterConfig, property: string, io: ToolIo): TextDeserializer {
  const name = config[property]
  if (name === undefined) return (bytes) => bytes
  const prefix = `${property}.`
  const own = Object.entries(config)
    .filter(([each]) => each.startsWith(prefix))
    .map(([each, value]) => [each.slice(prefix.length), value])
  try {
    return deserializerNamed(name, Object.fromEntries(own), property.startsWith('key'))
  } catch (error) {
    const { javaClass, message } = error as ToolError
    const logger = `${PACKAGE}DefaultMessageFormatter`
    logError(io, `Unable to instantiate a deserializer from ${name} (${javaClass}: ${message})`, logger)
    return (bytes) => bytes
  }
}
