// A serde's compiled schemas, by id. Each registry context has separate ids, so a serde without a subject or context
// caches them per topic.
import { Lru } from '@odradek/base'
import { schemaNotLoaded } from './errors.ts'
import type { SchemaRegistry } from './schema-registry.ts'
import type { ResolvedSchema } from './types.ts'
import type { SchemaId } from './wire-format.ts'

export type Reader<T> = (payload: Buffer) => T
type Part = 'key' | 'value'

interface ReadersOptions<T> {
  readonly registry: SchemaRegistry
  readonly subject: string | undefined
  /** Exists if the topic of a record decides the context. */
  readonly subjectOfTopic: ((topic: string, part: Part | undefined) => string | undefined) | undefined
  compile(schema: ResolvedSchema): Reader<T>
}

const READERS_MAX = 1000
const TOPICS_MAX = 10_000
/** Bytes may contain any id, so parallel loads are limited. */
const LOADING_MAX = 64

export class Readers<T> {
  readonly #options: ReadersOptions<T>
  /** For the subject or the context of the serde, and for bytes that were not loaded with their topic. */
  readonly #common = new Lru<SchemaId, Reader<T>>(READERS_MAX)
  /** Null for a schema that is being loaded, or whose load has failed. */
  readonly #byTopic = new Lru<string, Map<SchemaId, Reader<T> | null>>(TOPICS_MAX)
  /** Many topics may have the same schema. */
  readonly #byText = new Lru<string, Reader<T>>(READERS_MAX)
  readonly #loading = new Map<string, Promise<void>>()
  /** The errors of failed loads: each is thrown once, then the schema is requested again. */
  readonly #failed = new Lru<string, Error>(LOADING_MAX)
  #lastPart: Part | undefined

  constructor(options: ReadersOptions<T>) {
    this.#options = options
  }

  /** Returns the reader if the schema is loaded. Otherwise starts loading it, and throws. */
  require(id: SchemaId, topic: string): Reader<T> {
    const ofTopic = this.#options.subjectOfTopic && this.#byTopic.get(topic)?.get(id)
    const reader = ofTopic === undefined ? this.#common.get(id) : ofTopic
    if (reader) return reader
    const key = loadKey(id, ofTopic === undefined ? undefined : topic)
    const failure = this.#failed.get(key)
    this.#failed.delete(key)
    if (failure === undefined && this.#loading.size < LOADING_MAX)
      void this.load(id, topic, this.#lastPart)?.catch(() => {})
    throw failure ?? schemaNotLoaded(id)
  }

  /** Undefined when the schema is loaded already. */
  load(id: SchemaId, given?: string, part?: Part): Promise<void> | undefined {
    const topic = this.#options.subjectOfTopic && given
    if ((topic === undefined ? this.#common : this.#byTopic.get(topic))?.get(id)) return undefined
    this.#lastPart = part
    const key = loadKey(id, topic)
    const loading =
      this.#loading.get(key) ??
      this.#fetch(id, topic, part)
        .catch((error) => {
          this.#failed.set(key, error)
          throw error
        })
        .finally(() => this.#loading.delete(key))
    this.#loading.set(key, loading)
    if (topic !== undefined) return loading
    // The caller may come from `require`, which has begun a load for the topic.
    const begun = [...this.#loading].flatMap(([other, each]) => (other.startsWith(`${key} `) ? each : []))
    return Promise.all([loading, Promise.allSettled(begun)]).then(() => {})
  }

  async #fetch(id: SchemaId, topic: string | undefined, part: Part | undefined): Promise<void> {
    const { registry, subject, subjectOfTopic, compile } = this.#options
    const ofTopic = topic === undefined ? undefined : this.#makeRoom(topic).set(id, null)
    const scope = { subject: topic === undefined ? subject : subjectOfTopic?.(topic, part) }
    const found = await registry.getById(id, scope)
    const schema = await registry.resolve(found, scope)
    const text = JSON.stringify(schema)
    const reader = this.#byText.get(text) ?? compile(schema)
    this.#byText.set(text, reader)
    if (ofTopic?.has(id)) ofTopic.set(id, reader)
    // Only a schema outside the default context includes its subject.
    if (ofTopic === undefined || (found.subject === undefined && !this.#common.get(id))) this.#common.set(id, reader)
  }

  #makeRoom(topic: string): Map<SchemaId, Reader<T> | null> {
    const readers = this.#byTopic.get(topic) ?? new Map<SchemaId, Reader<T> | null>()
    this.#byTopic.set(topic, readers)
    if (readers.size >= READERS_MAX)
      readers.delete(([...readers].find(([, reader]) => reader === null) ?? [...readers][0])[0])
    return readers
  }
}

const loadKey = (id: SchemaId, topic: string | undefined): string => (topic === undefined ? `${id}` : `${id} ${topic}`)
