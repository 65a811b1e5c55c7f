// Times in the patterns of Java's SimpleDateFormat, in local time.
import { SimpleDateFormat } from '@odradek/java/dates'
import { ToolError } from '../tool/tool.ts'

export function dateFormat(pattern: string): (ms: number) => string {
  const inLocalTime = (format: SimpleDateFormat, ms: number): string =>
    format.format(Math.floor(ms), -60_000 * new Date(ms).getTimezoneOffset())
  try {
    const format = new SimpleDateFormat(pattern)
    // Format once now, so that a pattern with a time zone name is rejected before the test starts.
    inLocalTime(format, Date.now())
    return (ms) => inLocalTime(format, ms)
  } catch (error) {
    throw new ToolError((error as Error).message)
  }
}
