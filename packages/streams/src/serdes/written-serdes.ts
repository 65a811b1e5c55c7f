// The serdes with which a task writes. Serializers are synchronous, so those of a schema registry must find their
// schema for each topic before the first record.
import type { Serde } from '@odradek/client'
import type { DefaultSerdes } from './serde-source.ts'

interface Destination {
  readonly topic: string
  /** For a store or an internal topic: the topic after which a subject of the application may be named. */
  readonly internalTopic?: string
}

interface RegistrySerde {
  prepareWriting(target: Destination & { readonly isKey: boolean }): Promise<void> | undefined
}

export class WrittenSerdes {
  readonly #defaults: DefaultSerdes
  readonly #preparations: (() => Promise<void> | undefined)[] = []

  constructor({ key, value }: DefaultSerdes) {
    this.#defaults = { key, value }
  }

  /** The defaults for a sink or a store, which record the serdes that it uses. */
  defaultsFor(destination: Destination): DefaultSerdes {
    const onResolved = (serde: Serde<unknown> & Partial<RegistrySerde>, kind: 'key' | 'value'): void => {
      if (serde.prepareWriting !== undefined)
        this.#preparations.push(() => serde.prepareWriting?.({ ...destination, isKey: kind === 'key' }))
    }
    return { ...this.#defaults, onResolved }
  }

  /** undefined when all serdes can write. */
  prepare(): Promise<unknown> | undefined {
    const pending = this.#preparations.splice(0).flatMap((prepare) => prepare() ?? [])
    return pending.length === 0 ? undefined : Promise.all(pending)
  }
}
