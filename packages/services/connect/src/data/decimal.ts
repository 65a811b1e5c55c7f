// Exact decimal numbers for the logical type Decimal: unscaled × 10^-scale.

const NUMBER = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/
/** Java's maximum scale, and a limit on the number of digits. */
const SCALE_MAX = 2147483647
const DIGITS_MAX = 100_000

export class Decimal {
  readonly unscaled: bigint
  readonly scale: number

  constructor(unscaled: bigint, scale: number) {
    this.unscaled = unscaled
    this.scale = scale
  }

  /** Returns undefined if the string is not a number. */
  static parse(text: string): Decimal | undefined {
    const match = text.length > DIGITS_MAX ? null : NUMBER.exec(text)
    if (match === null) return undefined
    const [, sign, whole, fraction = '', exponent = '0'] = match
    if (whole === '' && fraction === '') return undefined
    const scale = fraction.length - Number(exponent)
    if (Math.abs(scale) > SCALE_MAX) return undefined
    const unscaled = BigInt(whole + fraction)
    return new Decimal(sign === '-' ? -unscaled : unscaled, scale)
  }

  static of(value: number | bigint): Decimal {
    return typeof value === 'bigint' ? new Decimal(value, 0) : (Decimal.parse(String(value)) ?? new Decimal(0n, 0))
  }

  /** The big-endian two's complement of the unscaled number: Connect's encoding of decimals. */
  static fromBytes(bytes: Uint8Array, scale: number): Decimal {
    const hex = Buffer.from(bytes).toString('hex')
    return new Decimal(hex === '' ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${hex}`)), scale)
  }

  toBytes(): Buffer {
    const { unscaled } = this
    const magnitude = unscaled < 0n ? -unscaled - 1n : unscaled
    const length = Math.floor(magnitude === 0n ? 0 : magnitude.toString(2).length / 8) + 1
    return Buffer.from(
      BigInt.asUintN(length * 8, unscaled)
        .toString(16)
        .padStart(length * 2, '0'),
      'hex'
    )
  }

  toNumber(): number {
    return Number(`${this.unscaled}e${-this.scale}`)
  }

  /** Returns the value as an integer, or undefined if it has a fraction or its exponent exceeds 40. */
  toWhole(): bigint | undefined {
    const { unscaled, scale } = this
    if (unscaled === 0n) return 0n
    if (scale <= 0) return scale < -40 ? undefined : unscaled * 10n ** BigInt(-scale)
    if (scale > this.#digits().length) return undefined
    const divisor = 10n ** BigInt(scale)
    return unscaled % divisor === 0n ? unscaled / divisor : undefined
  }

  #digits(): string {
    return (this.unscaled < 0n ? -this.unscaled : this.unscaled).toString()
  }

  /** Like Java's BigDecimal, uses an exponent if the scale is negative or the number is very small. */
  toString(): string {
    const { scale } = this
    const digits = this.#digits()
    const sign = this.unscaled < 0n ? '-' : ''
    const exponent = digits.length - 1 - scale
    if (scale === 0) return sign + digits
    if (scale > 0 && exponent >= -6) {
      const padded = digits.padStart(scale + 1, '0')
      return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`
    }
    const mantissa = digits.length === 1 ? digits : `${digits[0]}.${digits.slice(1)}`
    return `${sign}${mantissa}${exponent === 0 ? '' : `E${exponent > 0 ? '+' : ''}${exponent}`}`
  }

  /** Writes the value as a JSON number. */
  toJSON(): string {
    return this.toString()
  }
}
