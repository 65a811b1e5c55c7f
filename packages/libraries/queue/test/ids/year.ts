// A year of a daily schedule in four zones, at a time of day that clock changes skip or repeat.
import assert from 'node:assert/strict'
import type { Kafka } from '@odradek/queue'

export interface Calendar {
  connect(): Kafka
  /** The broker's time. */
  now(): number
  advance(ms: number): Promise<void>
  /** Advances the clock while the broker is stopped. */
  advanceStopped(ms: number): Promise<void>
  /** Gives the worker a moment. */
  pause(): Promise<void>
}

const HOUR = 3_600_000
const DAY = 24 * HOUR
/** Shorter than the shortest day, so that a step has at most one occurrence in each zone. */
const STEP = 22 * HOUR
const ZONES = ['Europe/Berlin', 'America/New_York', 'Australia/Lord_Howe', 'Pacific/Chatham']

/** The first moment of each local day at which the clock shows 02:45 or later. It is found without a cron library. */
function listOccurrences(timeZone: string, startMs: number): number[] {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' })
  const firstOfDay = new Map<string, number>()
  for (let ms = (Math.floor(startMs / DAY) - 2) * DAY; ms < startMs + 380 * DAY; ms += HOUR / 4) {
    const [day, time] = format.format(ms).split(' ')
    if (time < '02:45' || firstOfDay.has(day)) continue
    firstOfDay.set(day, ms)
    if (time < '04:00') ms += 19 * HOUR
  }
  return [...firstOfDay.values()].filter((ms) => ms > startMs)
}

/** An instance of the program declares its schedules at each start. */
async function startInstance(calendar: Calendar, runs: string[]): Promise<Kafka> {
  const kafka = calendar.connect()
  const digests = kafka.queue<string>('digests')
  await Promise.all(ZONES.map((timeZone) => digests.schedule(timeZone, 'digest', { cron: '45 2 * * *', timeZone })))
  void digests.work((job) => void runs.push(`${job.customId} ${new Date(job.timestamp).toISOString()}`))
  return kafka
}

/**
 * Checks that each occurrence runs once, and that those of a downtime become one run. With `skipsQuietDays`, all days
 * that are far from a clock change are downtime. Returns the number of runs.
 */
export async function runYear(calendar: Calendar, { skipsQuietDays }: { skipsQuietDays: boolean }): Promise<number> {
  const runs: string[] = []
  const expected: string[] = []
  let instance = await startInstance(calendar, runs)
  const startMs = calendar.now()
  const endMs = startMs + 366 * DAY
  const occurrences = ZONES.map((zone) => listOccurrences(zone, startMs))
  const changes = occurrences.flatMap((times) => times.filter((ms, at) => at > 0 && ms - times[at - 1] !== DAY))

  try {
    for (let step = 1, sinceMs = startMs, downtimes = 0; sinceMs < endMs; step++) {
      const quietMs = Math.min(endMs, ...changes.filter((ms) => ms > sinceMs).map((ms) => ms - DAY)) - sinceMs
      const downMs = skipsQuietDays ? quietMs : step % 40 === 0 ? 3 * DAY : 0
      const isDown = downMs > STEP
      if (!isDown) await calendar.advance(STEP)
      if (isDown || step % 20 === 5) {
        await instance.close()
        if (isDown) await (++downtimes % 2 === 0 ? calendar.advanceStopped(downMs) : calendar.advance(downMs))
        instance = await startInstance(calendar, runs)
      }

      const nowMs = calendar.now()
      for (const [at, zone] of ZONES.entries()) {
        const first = occurrences[at].find((ms) => ms > sinceMs && ms <= nowMs)
        if (first !== undefined) expected.push(`${zone} ${new Date(first).toISOString()}`)
      }
      sinceMs = nowMs
      for (let waits = 0; runs.length < expected.length && waits < 1000; waits++) await calendar.pause()
      assert.ok(runs.length >= expected.length, `${[...new Set(expected).difference(new Set(runs))]} did not run`)
    }
  } finally {
    await instance.close()
  }
  assert.deepEqual(runs.sort(), expected.sort())
  return runs.length
}
