// Local time in the time zone given by a setting.

import { ConfigError, type Settings } from '../settings.ts'

const MINUTE_MS = 60_000

/** Returns a function that shifts a timestamp so that its UTC fields show the zone's local time. */
export function localTime(settings: Settings, name: string): (timeMs: number) => number {
  const timeZone = settings[name] === 'Z' ? 'UTC' : settings[name]
  let zone: Intl.DateTimeFormat
  try {
    zone = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  } catch {
    throw ConfigError.forSetting({ setting: name, value: timeZone, problem: 'use a name such as UTC or Europe/Prague' })
  }
  let last = { minute: Number.NaN, offsetMs: 0 }
  return (timeMs) => {
    const minute = Math.floor(timeMs / MINUTE_MS)
    if (minute !== last.minute) {
      const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(zone.format(minute * MINUTE_MS)) ?? []
      last = { minute, offsetMs: (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS }
    }
    return timeMs + last.offsetMs
  }
}
