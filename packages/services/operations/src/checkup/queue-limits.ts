// Finds forgotten pauses.
import { findActivePause, findQueueCandidate, QUEUE_SETTINGS, readQueueSettings } from '@odradek/protocol'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, type Finding } from './finding.ts'

const PAUSE_MS_MAX = 86_400_000

/** Skips the queues whose settings this user cannot read. */
export async function pauseFindings({ admin, world }: Clients, topics: readonly string[]): Promise<Finding[]> {
  const queues = [...new Set(topics)].flatMap((topic) => {
    const candidate = findQueueCandidate(topic)
    return candidate?.topic === topic ? [candidate] : []
  })
  if (queues.length === 0) return []

  const resources = queues.map(({ topic }) => ({ type: 'TOPIC' as const, name: topic }))
  const { values } = await admin.describeConfigs(resources, { names: QUEUE_SETTINGS, ...BRIEFLY }).outcomes()
  const nowMs = world.clock.now()
  const forgotten = queues.filter(({ topic }) => {
    const entries = values.get(`TOPIC:${topic}`)?.entries.values() ?? []
    const settings = readQueueSettings(new Map(Array.from(entries, ({ name, value }) => [name, value])))
    const pause = findActivePause(settings, nowMs)
    return pause !== undefined && nowMs - pause.sinceMs > PAUSE_MS_MAX
  })
  const names = forgotten.map(({ name }) => name)

  return createFinding('queues-paused', 'warning', names.sort(), () => ({
    what: `${counted(names.length, 'queue has', 'queues have')} been paused for more than a day`,
    advice: `No job starts during a pause. If it is no longer needed, run odradek queue resume ${names[0]}`
  }))
}
