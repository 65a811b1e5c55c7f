// Validates a batch's records for a broker: each must carry a schema id of its subject, and may also have to decode
// with that schema. It uses the REST API, so it works with any registry. A record is only reported as invalid on a
// definite response from the registry; all other failures reject the promise.
import { Lru } from '@odradek/base'
import type { SchemaRule } from '@odradek/config'
import { forEachRecord, RecordBatch, type RecordError } from '@odradek/protocol'
import { RegistryError, type SchemaRegistry } from '@odradek/schema-registry'
import {
  type CompiledSchema,
  compileSchema,
  type SchemaId,
  unframe,
  withSchemaIdHeader
} from '@odradek/schema-registry/internal'
import { Code, errorText } from './refusal.ts'
import { splitSubject } from './subjects.ts'

export interface BatchChecksOptions {
  readonly registry: Pick<SchemaRegistry, 'alias' | 'idsByGuid' | 'subjectsById' | 'getById' | 'resolve'>
  readonly monotonicMs: () => number
  /** Runs schema work, which might never terminate, under a limit. Returns false if it had to be stopped. */
  readonly runLimited: (work: () => void, topic: string) => boolean
}

export interface BatchToCheck {
  readonly topic: string
  readonly rules: readonly SchemaRule[]
  readonly batch: Uint8Array
  readonly decompressedBytesMax: number
}

/** The key or the value of a record, with its schema id in front. */
interface Part {
  readonly batchIndex: number
  readonly bytes: Buffer
}

/** A schema that is registered under the subject, and the id bytes that identify it in a record. */
interface Accepted {
  readonly id: Buffer
  readonly schema?: CompiledSchema
}

class InvalidRecord extends Error {}

const RECORD_ERRORS_MAX = 100
const REASON_LENGTH_MAX = 500
const IDS_PER_BATCH_MAX = 1000
const CACHED_MAX = 1000
/** How long an accepted id is cached, because topics that decode check every batch. Rejections are never cached. */
const ACCEPTED_MS = 5000

export class BatchChecks {
  readonly #options: BatchChecksOptions
  readonly #schemas = new Lru<string, { readonly text: string; readonly schema: CompiledSchema }>(CACHED_MAX)
  readonly #accepted = new Lru<string, { readonly accepted: Accepted; readonly atMs: number }>(CACHED_MAX)

  constructor(options: BatchChecksOptions) {
    this.#options = options
  }

  async check({ topic, rules, batch, decompressedBytesMax: outputBytesMax }: BatchToCheck) {
    const parts = rules.map((): Part[] => [])
    let count = 0
    forEachRecord(
      new RecordBatch(Buffer.from(batch.buffer, batch.byteOffset, batch.length), 0),
      (record) => {
        for (const [index, { part }] of rules.entries()) {
          const bytes = record[part]
          if (bytes !== null)
            parts[index].push({ batchIndex: count, bytes: withSchemaIdHeader(bytes, record.headers, part) })
        }
        count++
      },
      { outputBytesMax }
    )
    const errors = new Map<number, string>()
    const acceptedIds: Buffer[][] = []
    let workMs = 0
    for (const [index, rule] of rules.entries()) {
      const report = (batchIndex: number, reason: string): boolean => {
        if (!errors.has(batchIndex)) errors.set(batchIndex, `The ${rule.part} ${reason}`.slice(0, REASON_LENGTH_MAX))
        return errors.size < RECORD_ERRORS_MAX
      }
      const accepted = await this.#checkIds(topic, rule, parts[index], report)
      acceptedIds.push([...new Set(accepted.values())].map(({ id }) => id))
      const startMs = this.#options.monotonicMs()
      if (rule.decodes) this.#decode(topic, accepted, report)
      workMs += this.#options.monotonicMs() - startMs
    }
    const recordErrors = [...errors].map(([batchIndex, message]): RecordError => ({ batchIndex, message }))
    return { recordErrors: recordErrors.sort((a, b) => a.batchIndex - b.batchIndex), acceptedIds, workMs }
  }

  async #checkIds(topic: string, rule: SchemaRule, parts: readonly Part[], report: Report) {
    const accepted = new Map<Part, Accepted>()
    const verdicts = new Map<string, Accepted | string>()
    const schemas = new Map<SchemaId, CompiledSchema | string>()
    for (const part of parts) {
      let verdict: Accepted | string
      try {
        const { id, payload } = readSchemaId(part.bytes)
        let idLength = part.bytes.length - payload.length
        let subject = `${topic}-${rule.part}`
        if (verdicts.size + schemas.size > IDS_PER_BATCH_MAX) throw new InvalidRecord('has one of too many schema ids')
        if (rule.strategy !== 'TopicName') {
          const schema = schemas.get(id) ?? (await this.#compile(id, { topic }).catch(reasonOfRefusal))
          schemas.set(id, schema)
          if (typeof schema === 'string') throw new InvalidRecord(schema)
          const { name, length } = nameRecord(schema, payload)
          subject = rule.strategy === 'RecordName' ? name : `${topic}-${name}`
          idLength += length
        }
        const key = `${rule.decodes} ${part.bytes.toString('hex', 0, idLength)} ${subject}`
        verdict =
          verdicts.get(key) ??
          (await this.#accept(key, { id, topic, subject, rule, bytes: part.bytes.subarray(0, idLength) }).catch(
            reasonOfRefusal
          ))
        verdicts.set(key, verdict)
      } catch (error) {
        verdict = reasonOfRefusal(error)
      }
      if (typeof verdict !== 'string') accepted.set(part, verdict)
      else if (!report(part.batchIndex, verdict)) break
    }
    return accepted
  }

  async #accept(
    key: string,
    wanted: { id: SchemaId; topic: string; subject: string; rule: SchemaRule; bytes: Buffer }
  ) {
    const { registry, monotonicMs } = this.#options
    const known = this.#accepted.get(key)
    if (known !== undefined && monotonicMs() - known.atMs < ACCEPTED_MS) return known.accepted
    const { id, topic } = wanted
    let { subject } = wanted
    if (!(await this.#isRegistered(id, subject))) {
      const alias = await registry.alias(subject)
      if (alias === undefined || !(await this.#isRegistered(id, alias)))
        throw new InvalidRecord(`has the schema id ${id}, which is not registered under the subject ${subject}`)
      subject = alias
    }
    const schema = wanted.rule.decodes ? await this.#compile(id, { topic, subject }) : undefined
    const accepted: Accepted = { id: Buffer.from(wanted.bytes), schema }
    this.#accepted.set(key, { accepted, atMs: monotonicMs() })
    return accepted
  }

  async #isRegistered(id: SchemaId, subject: string): Promise<boolean> {
    const { registry } = this.#options
    const { context } = splitSubject(subject)
    const number = typeof id === 'number' ? id : (await registry.idsByGuid(id)).get(context)
    return number !== undefined && (await registry.subjectsById(number, { subject })).includes(subject)
  }

  async #compile(id: SchemaId, { topic, subject }: { topic: string; subject?: string }): Promise<CompiledSchema> {
    const { registry, runLimited } = this.#options
    const key = `${id} ${subject === undefined ? '.' : splitSubject(subject).context}`
    const found = await registry.getById(id, { subject }).catch((error) => {
      const isMissing = error instanceof RegistryError && error.errorCode === Code.SCHEMA_NOT_FOUND
      throw isMissing ? new InvalidRecord(`has the schema id ${id}, which is not registered`) : error
    })
    const known = this.#schemas.get(key)
    if (known?.text === found.schema) return known.schema
    const resolved = await registry.resolve(found, { subject })
    let schema: CompiledSchema | undefined
    try {
      runLimited(() => {
        schema = compileSchema(resolved)
      }, topic)
    } catch (error) {
      if ((error as { code?: string }).code !== 'SCHEMA_INVALID') throw error
      throw new InvalidRecord(`has the schema ${id}, which cannot be used: ${errorText(error)}`)
    }
    if (schema === undefined) throw new InvalidRecord(`has the schema ${id}, which takes too long to compile`)
    this.#schemas.set(key, { text: found.schema, schema })
    return schema
  }

  #decode(topic: string, accepted: ReadonlyMap<Part, Accepted>, report: Report): void {
    let current = 0
    const isDone = this.#options.runLimited(() => {
      for (const [{ batchIndex, bytes }, { schema }] of accepted) {
        current = batchIndex
        const { id, payload } = unframe(bytes)
        try {
          schema?.decode(payload)
        } catch (error) {
          if (!report(batchIndex, `does not decode by its schema ${id}: ${errorText(error)}`)) return
        }
      }
    }, topic)
    if (!isDone) report(current, 'takes too long to decode: simplify its schema, or send smaller batches')
  }
}

/** Returns false when there are enough errors. */
type Report = (batchIndex: number, reason: string) => boolean

function reasonOfRefusal(error: unknown): string {
  if (error instanceof InvalidRecord) return error.message
  throw error
}

function readSchemaId(bytes: Buffer): ReturnType<typeof unframe> {
  try {
    return unframe(bytes)
  } catch {
    throw new InvalidRecord("has no schema id: it was not written by a schema registry's serializer")
  }
}

function nameRecord(schema: CompiledSchema, payload: Buffer): ReturnType<CompiledSchema['recordName']> {
  try {
    return schema.recordName(payload)
  } catch (error) {
    throw new InvalidRecord(`has no record name for its subject: ${errorText(error)}`)
  }
}
