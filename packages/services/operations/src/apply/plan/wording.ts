// Formats settings and numbers for a plan.
import { closest, counted } from '@odradek/base'
import { topicConfigDefinitions } from '@odradek/config'
import { parseRate, QueueSetting } from '@odradek/protocol'

const TIMES = { day: 86_400_000, hour: 3_600_000, minute: 60_000, second: 1000 }
const SIZES = { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 }

/** For example, `604800000 (7 days)`, which makes a missing zero easy to spot. */
export function formatSetting(name: string, value: string): string {
  const rate = name === QueueSetting.RATE ? parseRate(value) : undefined
  if (rate !== undefined) return `${value} (${counted(rate.jobs, 'job')} in ${formatWindow(rate.perMs)})`

  const number = Number(value)
  const units = name.endsWith('.ms') ? TIMES : name.endsWith('.bytes') ? SIZES : {}
  const [unit, size] = Object.entries<number>(units).find(([, each]) => number >= each) ?? []
  if (unit === undefined || size === undefined || !Number.isSafeInteger(number)) return value === '' ? '""' : value

  const amount = Math.round((10 * number) / size) / 10
  return `${value} (${units === TIMES ? counted(amount, unit) : `${amount} ${unit}`})`
}

function formatWindow(ms: number): string {
  const [unit, size] = Object.entries(TIMES).find(([, each]) => ms % each === 0) ?? []
  return unit === undefined || size === undefined ? `${ms} ms` : counted(ms / size, unit)
}

/** Undefined means that the count could not be read. */
export function formatRecords(count: number | undefined): string {
  if (count === undefined) return 'an unknown number of records'
  return counted(count, 'record').replace(/\d(?=(\d{3})+ )/g, '$&,')
}

/** Describes an unknown topic setting, which is often a broker setting or has the wrong unit. */
export function describeUnknown(name: string): string {
  const inMs = name.replace(/\.(seconds|minutes|hours|days)$/, '.ms')
  const definitions = [...topicConfigDefinitions.values()]

  const ofBroker = definitions.find(({ synonyms }) => synonyms.includes(inMs))?.name
  const meant = ofBroker ?? closest(inMs.replace(/[_-]/g, '.'), [...topicConfigDefinitions.keys()])
  return `which is not a topic setting${meant === undefined ? '' : `: did you mean ${meant}?`}`
}
