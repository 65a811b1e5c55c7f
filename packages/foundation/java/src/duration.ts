const DURATION = /^([-+]?)P(?:([-+]?\d+)D)?(T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+)(?:[.,](\d{0,9}))?S)?)?$/i

/** `P1DT2H3M4.5S` in ms; undefined for a text that java.time.Duration refuses. */
export function durationToMs(text: string): number | undefined {
  const match = DURATION.exec(text)
  const [, sign, days, time, hours, minutes, seconds, fraction = ''] = match ?? []
  const hasTime = hours !== undefined || minutes !== undefined || seconds !== undefined
  if (match === null || (time !== undefined && !hasTime) || (days === undefined && !hasTime)) return undefined
  const whole = ((Number(days ?? 0) * 24 + Number(hours ?? 0)) * 60 + Number(minutes ?? 0)) * 60 + Number(seconds ?? 0)
  const partMs = (Number(fraction.padEnd(9, '0')) / 1e6) * (seconds?.startsWith('-') === true ? -1 : 1)
  return (sign === '-' ? -1 : 1) * (whole * 1000 + partMs)
}
