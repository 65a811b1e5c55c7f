// Finds the topics and queues among a module's exports, without calling its functions. The class is sent as source text
// to the module's thread, so it must not use imports or any other value from this file.
import type { OfflineThread } from '@odradek/world/offline-thread'
import type { ShownSchema } from '../../schema-difference.ts'
import type { QueueObject, TopicObject } from './objects.ts'

export interface Search {
  readonly url: string
  /** The keys of the symbols under which a queue stores its options, and under which serdes report their schemas. */
  readonly queueKey: string
  readonly collectorKey: string
  readonly itemsMax: number
  readonly objectsMax: number
}

type Subject = ShownSchema & { readonly subject: string; readonly isNormalized: boolean }

export interface Exports {
  readonly topics: TopicObject[]
  readonly queues: QueueObject[]
  readonly subjects: Subject[]
  /** The exports that look like a topic or queue, but do not declare one. */
  readonly skipped: string[]
}

type Fields = Readonly<Record<PropertyKey, unknown>>

/** How an object was reached. */
interface Origin {
  /** Such as `topics.orders`. */
  readonly path: string
  readonly isInherited: boolean
}

export class ExportFinder {
  readonly #search: Search
  readonly #thread: OfflineThread
  readonly #found: Exports = { topics: [], queues: [], subjects: [], skipped: [] }
  readonly #objects = new Map<Fields, Origin>()

  constructor(search: Search, thread: OfflineThread) {
    this.#search = search
    this.#thread = thread
  }

  async run(): Promise<Exports> {
    const { url, collectorKey, objectsMax } = this.#search
    Reflect.set(globalThis, Symbol.for(collectorKey), (subject: Subject) => this.#found.subjects.push(subject))
    this.#add(await this.#thread.load(url), { path: '', isInherited: false })

    // The loop also visits the objects that it adds.
    for (const [value, origin] of this.#objects) {
      if (this.#objects.size > objectsMax) throw new Error('it exports too many objects')

      await this.#inspect(value, origin)
      this.#addFields(value, origin)
    }
    return this.#found
  }

  #add(value: unknown, origin: Origin): void {
    const isObject = Object(value) === value
    const canHold = isObject && !ArrayBuffer.isView(value) && value !== process && value !== globalThis
    if (canHold && !this.#objects.has(value as Fields)) this.#objects.set(value as Fields, origin)
  }

  #skip(path: string, why: string): void {
    this.#found.skipped.push(`the export ${path} ${why}`)
  }

  async #inspect(value: Fields, origin: Origin): Promise<void> {
    const queue = this.#readQueue(value)

    if (queue !== undefined) this.#found.queues.push(queue)
    else if (this.#isTopic(value)) this.#found.topics.push(this.#copyTopic(value))
    // A promise that is still pending when the thread becomes idle will never resolve.
    else if (value instanceof Promise) this.#add(await Promise.race([value, this.#thread.untilIdle()]), origin)
    else if (value instanceof Map || value instanceof Set) this.#add([...value], origin)
    else if (value instanceof Iterator) this.#add(value.take(this.#search.itemsMax).toArray(), origin)
    else {
      const doubt = this.#findSkipReason(value)
      if (doubt !== undefined) this.#skip(origin.path, doubt)
    }
  }

  #readQueue(value: Fields): QueueObject | undefined {
    const options = value[Symbol.for(this.#search.queueKey)] as Omit<QueueObject, 'name'> | undefined
    if (options === undefined) return undefined
    const { partitions, replicationFactor, failedRetentionMs, limits } = options
    // The serde of the results cannot leave this thread.
    const { retentionMs } = options.results ?? {}
    const results = options.results && { ...(retentionMs !== undefined && { retentionMs }) }
    return { name: String(value.name), partitions, replicationFactor, failedRetentionMs, limits, results }
  }

  #isTopic(value: Fields): value is Fields & TopicObject {
    return typeof value.name === 'string' && Boolean(value.key && value.value && value.config)
  }

  /** Checks the prototype here, because cloning to the other thread drops it and makes any object look plain. */
  #copyTopic({ name, config }: TopicObject): TopicObject {
    const { configs } = config
    const isPlain = Object(configs) !== configs || [Object.prototype, null].includes(Object.getPrototypeOf(configs))
    return { name, config: isPlain ? config : { ...config, configs: false } }
  }

  /** If an export looks like a topic or queue but does not declare one, returns the reason. */
  #findSkipReason(value: Fields): string | undefined {
    if (value[Symbol.toStringTag] === 'AsyncGenerator') return 'is an asynchronous generator, which is not run'

    if (typeof value === 'function') {
      const isFactory = /^(?!class\b).*\b(topic|queue)\s*\(/s.test(Function.prototype.toString.call(value))
      return isFactory ? 'is a function, which is not called: export its result' : undefined
    }

    const looksLikeTopic = typeof value.name === 'string' && Object(value.config ?? value).numPartitions
    return looksLikeTopic ? 'is not made by topic()' : undefined
  }

  #addFields(value: Fields, { path, isInherited }: Origin): void {
    const ignored: PropertyKey[] = [Symbol.for(this.#search.queueKey)]
    if (typeof value === 'function') ignored.push('prototype', 'caller', 'arguments')
    else if (this.#isTopic(value)) ignored.push('key', 'value', 'config')

    // A library's getter may return a new object each time, so skip the inherited getters of a getter's result.
    const readsInherited = !isInherited && this.#readQueue(value) === undefined
    const own = Reflect.ownKeys(value)
    const names = [...own, ...(readsInherited ? this.#listInherited(value) : [])]

    for (const [index, name] of names.entries()) {
      if (ignored.includes(name)) continue

      const fieldPath = path === '' ? String(name) : `${path}.${String(name)}`
      try {
        this.#add(value[name], { path: fieldPath, isInherited: isInherited || index >= own.length })
      } catch (error) {
        const isListed = !isInherited && Object.prototype.propertyIsEnumerable.call(value, name)
        if (isListed) this.#skip(fieldPath, `cannot be read: ${error}`)
      }
    }
  }

  /** The inherited getters and static fields, and the fields of a plain object that serves as a prototype. */
  #listInherited(value: object): string[] {
    const base: object | null = Object.getPrototypeOf(value)
    if (base === null || base === Function.prototype) return []

    const holdsData = typeof base === 'function' || !Object.hasOwn(base, 'constructor')
    const fields = Object.entries(Object.getOwnPropertyDescriptors(base))
    const names = fields.filter(([name, { get }]) => (get ? name !== '__proto__' : holdsData)).map(([name]) => name)
    return [...names, ...this.#listInherited(base)]
  }
}
