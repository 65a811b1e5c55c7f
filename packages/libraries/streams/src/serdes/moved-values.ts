// The value serde of a repartition topic that optimization has moved in front of a join. The topic's serde is meant for
// the join's output, but gets its input. The topic cannot stay behind the join, because running applications whose
// serde suits both depend on its position and its bytes. So a value that the serde cannot preserve is written with the
// serde of the input, after a prefix.
import type { Serde } from '@odradek/client'
import { isSameValue } from '@odradek/client/internal'
import { observeFormats } from './serde-format.ts'
import { derived, resolveSerde, type SerdeSource, toBytes } from './serde-source.ts'

const PREFIX = Buffer.from('\xff\0odradek.input\0', 'latin1')

export function movedValues(serdes: Record<'output' | 'input', SerdeSource<unknown>>): SerdeSource<unknown> {
  return derived((defaults) => {
    const output = resolveSerde(serdes.output, defaults, 'value')
    const input = resolveSerde(serdes.input, { ...defaults, onResolved: undefined }, 'value')
    const isBuiltIn = observeFormats(defaults, (all) => resolveSerde(serdes.output, all, 'value')).value !== undefined
    // A custom serde may encrypt, so the default of plain JSON must not replace it.
    const mayReveal = !isBuiltIn && serdes.input === undefined
    if (mayReveal || usesRegistry(output) || usesRegistry(input)) return output

    return {
      serialize(value, topic) {
        const bytes = writeExactly(output, value, topic)
        if (bytes !== undefined && !hasPrefix(bytes)) return bytes
        const inputBytes = writeExactly(input, value, topic)
        return inputBytes === undefined ? output.serialize(value, topic) : Buffer.concat([PREFIX, inputBytes])
      },
      deserialize: (bytes, topic) =>
        hasPrefix(bytes) ? input.deserialize(bytes.subarray(PREFIX.length), topic) : output.deserialize(bytes, topic)
    }
  })
}

/** Such a serde cannot read a value back before it has loaded its schema. */
function usesRegistry({ load, withHeaders }: Serde<unknown>): boolean {
  return load !== undefined || withHeaders !== undefined
}

function hasPrefix(bytes: Buffer): boolean {
  return bytes[0] === PREFIX[0] && PREFIX.equals(bytes.subarray(0, PREFIX.length))
}

/** Undefined if the serde rejects the value, or reads back another one. */
function writeExactly(serde: Serde<unknown>, value: unknown, topic: string): Buffer | undefined {
  try {
    const bytes = toBytes(serde, value, topic)
    return isSameValue(serde.deserialize(Buffer.from(bytes), topic), value) ? bytes : undefined
  } catch {
    return undefined
  }
}
