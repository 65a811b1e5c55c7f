// Double.toString and Float.toString as specified since Java 19: the shortest text of at least two digits that reads
// back as the same number. Earlier releases print a superfluous digit for a few numbers.

const PLAIN_MIN = 1e-3
const PLAIN_LIMIT = 1e7
const FLOAT_DIGITS_MAX = 9

/** `1024.0`, `1.0E7`, `1.5E-4`. */
export function doubleToString(value: number): string {
  if (!Number.isFinite(value)) return String(value)
  const size = Math.abs(value)
  if (size === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  if (size >= PLAIN_MIN && size < PLAIN_LIMIT) return Number.isInteger(value) ? `${value}.0` : String(value)
  const shortest = value.toExponential()
  const [digits, exponent] = (shortest.includes('.') ? shortest : value.toExponential(1)).split('e')
  return `${digits}E${Number(exponent)}`
}

export function floatToString(value: number): string {
  const float = Math.fround(value)
  if (float === 0 || !Number.isFinite(float)) return doubleToString(float)
  return doubleToString(Math.sign(float) * shortestDecimal(Math.abs(float)))
}

function shortestDecimal(float: number): number {
  for (let digits = 2; digits < FLOAT_DIGITS_MAX; digits++) {
    const [whole, exponent] = roundedToEven(float, digits)
    // Above a power of two the floats are twice as far apart, so the farther neighbour may be the only one that reads
    // back.
    for (const candidate of [whole, whole + 1]) {
      const decimal = Number(`${candidate}e${exponent}`)
      if (Math.fround(decimal) === float) return decimal
    }
  }
  return Number(roundedToEven(float, FLOAT_DIGITS_MAX).join('e'))
}

/** The digits as a whole number, and their power of ten. JavaScript rounds a tie upwards. */
function roundedToEven(value: number, digits: number): [number, number] {
  const [mantissa, exponent] = value.toExponential(digits - 1).split('e')
  const whole = Number(mantissa.replace('.', ''))
  const power = Number(exponent) - digits + 1
  const isTie = whole % 2 === 1 && Number(`${whole - 1}5e${power - 1}`) === value
  return [isTie ? whole - 1 : whole, power]
}
