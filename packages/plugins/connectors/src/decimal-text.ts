import type { Decimal } from '@odradek/connect'

/** PostgreSQL's maximum scale. Beyond it, a short exponent would expand to a very long string. */
const SCALE_MAX = 16_383

/**
 * Formats a decimal without the exponent that Java uses for small numbers, because a text column would store it as is.
 */
export function decimalText(value: Decimal): string {
  const { unscaled, scale } = value
  if (scale <= 0 || scale > SCALE_MAX) return value.toString()

  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
