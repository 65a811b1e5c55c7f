// Identifies the wire format of the built-in serdes, so that two versions of an application can be compared. A custom
// serde is never called and has no known format. `buffer()` has no format either, because it reads any bytes.
import { bigint, number, type Serde, string, uuid } from '@odradek/client'
import { jsonDetails } from '@odradek/client/internal'
import { type DefaultSerdes, isDefaultJson, toBytes } from './serde-source.ts'

/** Each format is named after the call that creates its serde. */
export interface SerdeFormats {
  readonly key?: string
  readonly value?: string
  /** The store of an outer join has the values of both sides. */
  readonly otherValue?: string
}

const NUMBER_FORMS = ['short', 'int', 'long', 'float', 'double'] as const

/**
 * The formats of the serdes that `resolve` resolves. A derived serde, such as a windowed serde, has the format of its
 * inner serde.
 */
export function observeFormats(defaults: DefaultSerdes, resolve: (defaults: DefaultSerdes) => unknown): SerdeFormats {
  const found: Record<'key' | 'value', (string | undefined)[]> = { key: [], value: [] }
  resolve({
    key: defaults.key,
    value: defaults.value,
    onResolved: (serde, kind) => found[kind].push(identifyFormat(serde))
  })
  return { key: found.key[0], value: found.value[0], otherValue: found.value[1] }
}

function identifyFormat(serde: Serde<unknown>): string | undefined {
  if (isDefaultJson(serde) || jsonDetails(serde) !== undefined) return 'json()'

  // Every call of a factory creates new functions, but with the same source code.
  const isLike = (builtIn: Serde<unknown>): boolean =>
    String(serde.serialize) === String(builtIn.serialize) && String(serde.deserialize) === String(builtIn.deserialize)
  if (isLike(string()) || isLike(uuid())) return 'string()'
  if (isLike(bigint())) return "number('long')"
  if (!isLike(number())) return undefined

  const one = toBytes(serde, 1, '')
  return `number('${NUMBER_FORMS.find((form) => one.equals(toBytes(number(form), 1, '')))}')`
}
