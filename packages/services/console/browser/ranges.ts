// Buttons for common ranges of time. Only the browser knows the time zone in which a night begins and ends.
import { all, button, h } from './dom.ts'
import { localTime } from './times.ts'

const HOUR_MS = 3_600_000
const NIGHT = { from: 18, to: 9 }

const atHour = (hour: number, days: number): number => {
  const now = new Date()
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, hour).getTime()
}

const RANGES: Readonly<Record<string, () => readonly [from?: number, to?: number]>> = {
  'Last hour': () => [Date.now() - HOUR_MS],
  'Last night': () => [atHour(NIGHT.from, -1), atHour(NIGHT.to, 0)],
  'Last 24 hours': () => [Date.now() - 24 * HOUR_MS],
  'Any time': () => []
}

export function offerRanges(root: ParentNode): void {
  for (const form of all<HTMLFormElement>('form[data-ranges]', root)) {
    const choose = (times: readonly (number | undefined)[]): void => {
      for (const [index, input] of all<HTMLInputElement>('[data-time]', form).entries()) {
        input.value = times[index] === undefined ? '' : localTime(times[index]).slice(0, 16)
      }
      form.requestSubmit()
    }
    const buttons = Object.entries(RANGES).map(([label, range]) => button(label, () => choose(range())))
    form.before(h('div', { className: 'buttons' }, ...buttons))
  }
}
