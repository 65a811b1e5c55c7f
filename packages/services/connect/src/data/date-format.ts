// Formats and parses dates in UTC with a SimpleDateFormat pattern from a setting.

import { SimpleDateFormat } from '@odradek/java/dates'
import { ConfigError } from '../settings.ts'
import { DataError } from './schema.ts'

interface DateFormat {
  format(date: Date): string
  /** Undefined when the text does not match the pattern. `nowMs` selects the century of a year with two digits. */
  parse(text: string, nowMs: number): Date | undefined
}

export function dateFormat(pattern: string, setting: string): DateFormat {
  let format: SimpleDateFormat
  try {
    format = new SimpleDateFormat(pattern)
  } catch (error) {
    throw ConfigError.forSetting({ setting, value: pattern, problem: (error as Error).message })
  }
  // Java accepts only one zone offset format per pattern letter. The other formats denote the same instant, so try them
  // too.
  const variants = ['XXX', 'XX'].map((zone) => pattern.replace(/('[^']*')|[zZX]+/g, (_, quoted) => quoted ?? zone))
  const fallbacks = variants.filter((variant) => variant !== pattern).map((variant) => new SimpleDateFormat(variant))
  const parse = (text: string, nowMs: number): number | undefined => {
    let failure: unknown
    for (const one of [format, ...fallbacks]) {
      try {
        const ms = one.parse(text, nowMs)
        if (ms !== undefined) return ms
      } catch (error) {
        failure ??= error
      }
    }
    if (failure !== undefined) throw failure
    return undefined
  }
  const ofRecord = <T>(convert: () => T): T => {
    try {
      return convert()
    } catch (error) {
      throw new DataError(`${(error as Error).message} (pattern ${pattern})`)
    }
  }
  return {
    format: (date) => ofRecord(() => format.format(date.getTime())),
    parse: (text, nowMs) => {
      const ms = ofRecord(() => parse(text, nowMs))
      return ms === undefined ? undefined : new Date(ms)
    }
  }
}
