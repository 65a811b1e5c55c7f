import type { Decimal } from '@odradek/connect'

/** PostgreSQL's limit. Beyond it a short exponent would become a long text. */
const SCALE_MAX = 16_383

/** Without the exponent that Java gives a small number, because a column of text would keep it. */
export function decimalText(value: Decimal): string {
  const { unscaled, scale } = value
  if (scale <= 0 || scale > SCALE_MAX) return value.toString()

  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
