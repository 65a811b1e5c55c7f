// Guards a custom serde in stores and internal topics against drift. A serde that transforms values, for example from
// euros to cents, would apply the transformation again on each round trip through a store. A value that would drift is
// written in the exact form of stored-json.ts, or rejected.
import { stringifyWithBigints } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { isSameValue } from '@odradek/client/internal'
import { isExactForm, readExact, writeExact } from './stored-json.ts'

/** Every value is read back, because a serde can only be run, not inspected, and may transform only rare values. */
export function withoutDrift(serde: Serde<unknown>, write: (value: unknown, topic: string) => Buffer): Serde<unknown> {
  /**
   * False for a serde that only normalizes values, for example by rounding, or that adds a timestamp or a random id.
   */
  function drifts(value: unknown, bytes: Buffer, topic: string): boolean {
    const read = (written: Buffer) => serde.deserialize(Buffer.from(written), topic)
    try {
      const once = read(bytes)
      if (isSameValue(once, value)) return false

      const twice = read(write(once, topic))
      return !isSameValue(twice, once) && isSameValue(read(write(value, topic)), once)
    } catch {
      // A write-only store needs no working deserializer, and a reader will encounter the error itself.
      return false
    }
  }

  return {
    serialize(value, topic) {
      const bytes = write(value, topic)
      if (isExactForm(bytes)) return writeExact(value, topic, { rejectsClasses: true })

      if (!drifts(value, bytes, topic)) return bytes

      // Any other bytes may be encrypted, and the exact form would store the value in plain text.
      const isReadable = [value, stringifyWithBigints(value)].includes(bytes.toString())
      if (isReadable) return writeExact(value, topic, { rejectsClasses: true })
      throw new TypeError(
        `The serde for ${topic} changes a value each time that it is written and read: give this store or repartition a serde that does not transform`
      )
    },
    deserialize: (bytes, topic) => (isExactForm(bytes) ? readExact(bytes) : serde.deserialize(bytes, topic))
  }
}
