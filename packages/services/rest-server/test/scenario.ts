// Runs a scenario on a simulated cluster with the topic `news`, and provides helpers for scenarios.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClusterOptions, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { FollowEvent } from 'odradek/http'

export const RECORDS = '/api/topics/news/records'
export const EVENTS = '/api/topics/news/events'

export function scenario(
  name: string,
  run: (cluster: SimulatedCluster) => Promise<void>,
  options: ClusterOptions = {}
): void {
  test(name, () => withCluster({ topics: { news: 1 }, ...options }, run))
}

/** The next events that are not positions, each in a few words. */
export async function take(events: AsyncIterator<FollowEvent>, count: number): Promise<string[]> {
  const taken: string[] = []
  for (let positions = 0; taken.length < count;) {
    const { value } = await events.next()
    if (value.type === 'position') assert.ok(++positions < 20, `only ${taken} have come`)
    else taken.push(summarize(value))
  }
  return taken
}

export function summarize(event: FollowEvent | Omit<FollowEvent, 'cursor'>): string {
  const { type, value, reason, from, to } = event as Record<string, unknown>
  return type === 'record' ? String(value) : [reason, from, to].filter((part) => part !== undefined).join(' ')
}

export const values = (...texts: string[]) => texts.map((value) => ({ value }))
