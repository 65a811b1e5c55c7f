// A cache whose keys are the JSON of schemas. An entry's memory is proportional to the length of its key, so the total
// length is limited as well as the number of entries. The latest entry is always kept.

import { Lru } from '@odradek/base'

const KEY_CHARACTERS_MAX = 16 * 1024 * 1024

export class SchemaCache<T> extends Lru<string, T> {
  readonly #weightMin: number

  constructor(entriesMax: number) {
    super(KEY_CHARACTERS_MAX)
    this.#weightMin = Math.floor(KEY_CHARACTERS_MAX / entriesMax)
  }

  override set(key: string, value: T): void {
    super.set(key, value, Math.min(Math.max(key.length, this.#weightMin), KEY_CHARACTERS_MAX))
  }
}
