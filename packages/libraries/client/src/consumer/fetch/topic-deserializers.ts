// Selects the deserializers for each topic: the serdes of a typed topic, or otherwise the consumer's settings.
import { invalidConfig } from '../../options.ts'
import type { Deserializer } from '../../serdes/serde.ts'
import type { Topic } from '../../topic.ts'
import type { RetryTopicsRun } from '../run/retry-topics.ts'
import type { Deserializers } from './fetched-records.ts'

type Settings = Readonly<Record<'key.deserializer' | 'value.deserializer', unknown>>

export class TopicDeserializers<K, V> {
  /** The retry topics of the current run. */
  retries: RetryTopicsRun | undefined
  readonly #defaults: Deserializers<K, V>
  readonly #typed = new Map<string, Deserializers<K, V>>()

  constructor(settings: Settings) {
    this.#defaults = {
      key: fromSetting(settings, 'key.deserializer'),
      value: fromSetting(settings, 'value.deserializer')
    }
  }

  /**
   * Registers the typed topics of a subscription. Earlier topics are kept while their records can still be delivered.
   */
  subscribe(to: unknown, assignedTopics: readonly string[]): void {
    const needed = new Set(assignedTopics.map((topic) => this.retries?.findOrigin(topic) ?? topic))
    for (const name of this.#typed.keys()) {
      if (!needed.has(name)) this.#typed.delete(name)
    }

    for (const each of Array.isArray(to) ? to : [to]) {
      const isTyped = typeof each === 'object' && each !== null && 'name' in each && 'key' in each
      if (!isTyped) continue

      const { name, key, value } = each as Topic<K, V>
      this.#typed.set(name, { key, value })
    }
  }

  /** A retry topic contains its original topic's bytes, so it uses that topic's deserializers and name. */
  readonly find = (topic: string): Deserializers<K, V> => {
    const origin = this.#typed.has(topic) ? undefined : this.retries?.findOrigin(topic)
    const found = this.#typed.get(origin ?? topic) ?? this.#defaults
    if (origin === undefined) return found

    return { key: found.key && forTopic(found.key, origin), value: found.value && forTopic(found.value, origin) }
  }
}

function forTopic<T>(deserializer: Deserializer<T>, topic: string): Deserializer<T> {
  return {
    deserialize: (bytes) => deserializer.deserialize(bytes, topic),
    load: (bytes, _, part) => deserializer.load?.(bytes, topic, part),
    withHeaders: deserializer.withHeaders?.bind(deserializer)
  }
}

/** In Java this setting is a class name. Here it must be an object. */
function fromSetting<T>(settings: Settings, name: keyof Settings): Deserializer<T> | undefined {
  const given = settings[name]
  if (given === null || given === undefined || given === '') return undefined
  if (typeof given === 'object' && 'deserialize' in given) return given as Deserializer<T>
  throw invalidConfig(`${name} must be an object with a deserialize method, such as string() or json()`)
}
