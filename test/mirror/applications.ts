// Streams applications in the simulated clusters of a flow.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { json, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'

export const serdes = { key: string(), value: json<number>() }
export const numbers = (name: string) => topic(name, serdes)

export interface Application {
  readonly id: string
  build(builder: StreamsBuilder): void
}

export async function put({ kafka }: SimulatedCluster, name: string, rows: Record<string, number>): Promise<void> {
  await using producer = kafka.producer()
  for (const [key, value] of Object.entries(rows)) await producer.send(numbers(name), { key, value })
}

export const last = async (site: SimulatedCluster, name: string): Promise<number> =>
  Number((await site.values(name)).at(-1))

/** Runs an application until it has processed its input. */
export async function deploy(site: SimulatedCluster, { id, build }: Application): Promise<void> {
  const builder = new StreamsBuilder()
  build(builder)
  const streams = new KafkaStreams(builder.build(), {
    applicationId: id,
    brokers: site.brokers,
    world: site.machine(`app-${id}`).world,
    processingGuarantee: 'exactly_once_v2',
    'statestore.cache.max.bytes': 0
  })
  await streams.start()
  await site.sleep(4000)
  assert.equal(streams.error, undefined)
  await streams.close()
  await site.until(async () => (await site.admin.describeConsumerGroups([id])).get(id)?.members.length === 0)
}
