// Tracks the serdes that a task writes with. Serializers are synchronous, so schema registry serdes must look up their
// schema for each topic before the first record.
import type { Serde } from '@odradek/client'
import type { DefaultSerdes } from './serde-source.ts'

interface Destination {
  readonly topic: string
  /** For a store or an internal topic: the topic name from which the application's own subject name may be derived. */
  readonly internalTopic?: string
}

interface RegistrySerde {
  prepareWriting(target?: Destination & { readonly isKey: boolean }): Promise<void> | undefined
}

export class WrittenSerdes {
  readonly #defaults: DefaultSerdes
  readonly #preparations: (() => Promise<void> | undefined)[] = []

  constructor({ key, value }: DefaultSerdes) {
    this.#defaults = { key, value }
  }

  /**
   * Returns the default serdes for a sink or a store, with a hook that records which serdes it resolves. A sink whose
   * topic a function chooses has no `destination`.
   */
  defaultsFor(destination: Destination | undefined): DefaultSerdes {
    const onResolved = (serde: Serde<unknown> & Partial<RegistrySerde>, kind: 'key' | 'value'): void => {
      if (serde.prepareWriting !== undefined)
        this.#preparations.push(() => serde.prepareWriting?.(destination && { ...destination, isKey: kind === 'key' }))
    }
    return { ...this.#defaults, onResolved }
  }

  /** Returns undefined if all serdes are ready to write. */
  prepare(): Promise<unknown> | undefined {
    const pending = this.#preparations.splice(0).flatMap((prepare) => prepare() ?? [])
    return pending.length === 0 ? undefined : Promise.all(pending)
  }
}
