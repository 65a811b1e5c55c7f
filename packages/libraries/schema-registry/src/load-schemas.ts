import type { SchemaSerde } from './schema-serde.ts'
import { withSchemaIdHeader } from './wire-format.ts'

interface RawRecord {
  readonly topic?: string
  readonly rawKey: Buffer | null
  readonly rawValue: Buffer | null
  readonly headers?: Parameters<typeof withSchemaIdHeader>[1]
}

/** A topic of `topic()`, or only its serdes. Serdes of other packages need no schemas. */
export interface Serdes {
  readonly key?: object
  readonly value?: object
}

/**
 * Loads the schemas of the record; undefined when they are already loaded, as for all but the first record of a
 * version.
 */
export function loadSchemas(serdes: Serdes, record: RawRecord): Promise<void> | undefined {
  const key = loadOne(serdes.key, record, 'key')
  const value = loadOne(serdes.value, record, 'value')
  if (key === undefined || value === undefined) return key ?? value
  return Promise.all([key, value]).then(() => {})
}

/** The records of the stream, each after its schemas are loaded. Ends and acknowledges like the stream itself. */
export async function* withSchemas<R extends RawRecord>(
  records: AsyncIterable<R> | Iterable<R>,
  serdes: Serdes
): AsyncGenerator<R, void, undefined> {
  for await (const record of records) {
    const loading = loadSchemas(serdes, record)
    if (loading !== undefined) await loading
    yield record
  }
}

function loadOne(serde: object | undefined, record: RawRecord, part: 'key' | 'value'): Promise<void> | undefined {
  const bytes = part === 'key' ? record.rawKey : record.rawValue
  return bytes === null || serde === undefined || !('load' in serde)
    ? undefined
    : (serde as SchemaSerde<unknown>).load(withSchemaIdHeader(bytes, record.headers ?? [], part), record.topic, part)
}
