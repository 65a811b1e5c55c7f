// The console's live stream after a log has lost its end.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type LiveEvent, liveRecords } from '@odradek/operations'
import { clientsOf } from '@odradek/server/clients'
import { withCluster } from '@odradek/testkit/cluster'

const SETTINGS = { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' }
const values = (...texts: string[]) => texts.map((value) => ({ value }))

test('a reconnect reports records that were replaced, and skips none of their successors', () =>
  withCluster({ topics: { news: 1 }, settings: SETTINGS }, async (cluster) => {
    const { world } = cluster.machine('console')
    const clients = clientsOf(cluster.connect(world), {}, world)
    const readUpTo = async (lastOffset: number, after?: string): Promise<LiveEvent[]> => {
      const events: LiveEvent[] = []
      for await (const event of liveRecords(
        clients,
        { topic: 'news', from: 'oldest', after },
        new AbortController().signal
      )) {
        assert.ok(events.push(event) < 30, `offset ${lastOffset} has not come`)
        if (event.records.at(-1)?.offset === lastOffset) break
      }
      return events
    }
    await cluster.kafka.producer().sendBatch('news', values('lost', 'lost too'))
    const before = await readUpTo(1)

    await cluster.losePower()
    await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))
    const after = await readUpTo(2, before.at(-1)?.id)

    assert.deepEqual(
      after.flatMap(({ gap }) => gap ?? []),
      [{ reason: 'truncated', partition: 0, from: 2, to: 0 }]
    )
    assert.deepEqual(
      after.flatMap(({ records }) => records.map(({ offset }) => offset)),
      [0, 1, 2]
    )
  }))
