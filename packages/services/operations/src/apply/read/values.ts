// Validates topic names and setting values from files and modules.
import { errorText } from '@odradek/base'
import { parseValue, topicConfigDefinitions } from '@odradek/config'
import { formatRate, isRestoreMark, QueueSetting } from '@odradek/protocol'
import { parseTypedRate } from '../../queues/limits.ts'
import { parseSettingValue } from '../../typed-values.ts'

/** Normalizes an integer, including a form such as `2.197152e+07`, which Helm writes. Undefined for other strings. */
export function exactInteger(text: string): string | undefined {
  const [, sign, whole, fraction = '', exponent = '0'] =
    /^([+-]?)(\d+)(?:\.(\d+))?(?:e\+?(\d{1,2}))?$/i.exec(text) ?? []
  if (whole === undefined) return undefined

  // 1.000 is a thousand in many countries.
  const isAmbiguous = fraction.length === 3 && !/e/i.test(text)
  const scaled = BigInt(whole + fraction) * 10n ** BigInt(exponent)
  const divisor = 10n ** BigInt(fraction.length)
  if (isAmbiguous || scaled % divisor !== 0n) return undefined
  return String((sign === '-' ? -scaled : scaled) / divisor)
}

/** Whether `text` is a decimal number without leading zeros, and JSON prints `value` with the same digits. */
export function keepsDigits(text: string, value: number): boolean {
  const digits = (number: string) => number.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '')
  const isDecimal = /^[+-]?(0|[1-9]\d*)?(\.\d*)?(e[+-]?\d+)?$/i.test(text)
  return isDecimal && Number.isFinite(value) && digits(text) === digits(String(value))
}

/**
 * Checks only the type of a value, because the names and ranges of settings differ between versions and vendors. The
 * cluster validates names and ranges.
 */
export function parseTopicSetting(name: string, given: string): { value: string } | { cause: string } {
  const definition = topicConfigDefinitions.get(name)
  const text = given.trim()
  if (name === QueueSetting.RATE && /\/.*[a-z]/i.test(text)) return parseRateWithUnit(text)
  if (definition === undefined) return { value: text }

  const isInteger = ['SHORT', 'INT', 'LONG'].includes(definition.type)
  const value = isInteger ? (exactInteger(text) ?? text) : text
  if (name === 'retention.ms' && isRestoreMark(Number(value))) {
    return { cause: `cannot be ${value}, which marks a topic that is being restored: -1 keeps records forever` }
  }

  try {
    parseValue({ ...definition, validator: undefined }, value)
  } catch (error) {
    return { cause: isInteger ? describeWrongInteger(name, text) : `cannot be ${text}: ${errorText(error)}` }
  }
  return { value: definition.type === 'BOOLEAN' ? value.toLowerCase() : value }
}

/** Converts a rate such as `100/min` to the stored form, whose window is in ms. */
function parseRateWithUnit(text: string): { value: string } | { cause: string } {
  try {
    return { value: formatRate(parseTypedRate(text)) }
  } catch (error) {
    return { cause: `cannot be ${text}: ${errorText(error)}` }
  }
}

function describeWrongInteger(name: string, text: string): string {
  if (exactInteger(text) !== undefined) {
    const largest = topicConfigDefinitions.get(name)?.type === 'LONG' ? 2n ** 63n - 1n : 2 ** 31 - 1
    return `cannot be ${text}: the largest value is ${largest}, written with all its digits`
  }

  const cause = `must be a whole number, not ${text || 'empty'}`
  try {
    const meant = parseSettingValue(name, text)
    return meant === text ? cause : `${cause}: did you mean ${meant}?`
  } catch {
    return cause
  }
}
