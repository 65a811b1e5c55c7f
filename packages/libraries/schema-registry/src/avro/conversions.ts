// Converts a decimal or a time to the reader's scale or unit. The serde's values are unscaled integers and ticks, which
// would otherwise mean another amount or time. A conversion is exact, or it throws.
import { bytesMeaning, parseDecimal, parseTime } from './logical-types.ts'
import type { AvroType } from './model.ts'

export interface Pair {
  readonly written: AvroType
  readonly wanted: AvroType
}

/** No value of the writer's type can be read. */
export class Irreconcilable extends Error {}

/** Undefined unless both types are decimals, with different scales. */
export function findDecimalConversion({ written, wanted }: Pair): ((bytes: Buffer) => Buffer) | undefined {
  const [from, to] = [written, wanted].map(parseDecimal)
  if (from === undefined || to === undefined || from.scale === to.scale) return undefined

  const [source, target] = [written, wanted].map((type) => bytesMeaning(type))
  return (bytes) => {
    const amount = source.show(bytes)
    const converted = target.read(amount)
    if (converted !== undefined && converted.length <= (to.size ?? Infinity)) return converted
    throw new Error(`${JSON.stringify(amount)} does not fit a ${target.name}`)
  }
}

/** Undefined unless both types are times, with different units. A local timestamp has the same ticks as a timestamp. */
export function findTimeConversion({
  written,
  wanted
}: Pair): ((ticks: number | bigint) => number | bigint) | undefined {
  const [from, to] = [written, wanted].map(parseTime)
  if (from === undefined || to === undefined) return undefined

  const [source, target] = [written, wanted].map(({ properties }) => properties.logicalType)
  if (from.form.replace('local-', '') !== to.form.replace('local-', ''))
    throw new Irreconcilable(`${source} cannot be read as ${target}`)
  if (from.digits === to.digits) return undefined

  const [divisor, factor] = [from, to].map(({ digits }) => 10n ** BigInt(digits))
  return (ticks) => {
    const product = BigInt(ticks) * factor
    const converted = product / divisor
    if (product % divisor !== 0n || BigInt.asIntN(64, converted) !== converted)
      throw new Error(`the ${source} ${ticks} does not fit a ${target}`)
    return Number.isSafeInteger(Number(converted)) ? Number(converted) : converted
  }
}
