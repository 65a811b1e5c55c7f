// A simulated ZooKeeper service with an operator's session, and the settings of brokers that meet in it.
import { type TestContext, test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { MetadataDelta, MetadataImage, type MetadataRecord, metadataRecord } from '@odradek/metadata'
import { simulate } from '@odradek/testkit'
import { sleep } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { discoverCluster, ZooKeeperBrokerSettings } from '../../src/brokers/index.ts'
import { ZooKeeperClient } from '../../src/client.ts'
import { deriveUuid } from '../../src/derived-id.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../../src/index.ts'
import { listChildren, makePath, parseJsonObject, readText } from '../../src/znodes.ts'

export type Texts = Record<string, string>

export function oldSettings(texts: Texts): ZooKeeperBrokerSettings {
  const given = new Map(Object.entries({ 'broker.id': '0', 'zookeeper.connect': 'localhost:2181', ...texts }))
  return new ZooKeeperBrokerSettings({
    given,
    hostName: 'machine',
    load: (overrides) => loadBrokerConfig({ properties: given, overrides }).config
  })
}

async function prepare(sim: Simulation, t: TestContext, warnings: string[]) {
  const properties = new Map(Object.entries({ dataDir: '/data', maxClientCnxns: '0' }))
  await ZooKeeperServer.start({ world: sim.node('service').world, settings: serviceSettingsFrom(properties) })
  const machine = sim.node('machine')
  const { world } = machine
  const client = await ZooKeeperClient.connect({ world: sim.node('operator').world, servers: 'service' })
  const { mock } = t.mock.method(ZooKeeperClient, 'connect')
  const settings = (id: number, texts: Texts = {}) =>
    oldSettings({
      'broker.id': `${id}`,
      'log.dirs': `/logs${id}`,
      listeners: 'PLAINTEXT://machine:9092',
      'zookeeper.connect': 'service',
      ...texts
    })
  const remove = async (path: string): Promise<void> => {
    for (const name of await listChildren(client, path)) await remove(`${path}/${name}`)
    await client.delete(path)
  }
  return {
    t,
    sim,
    machine,
    world,
    client,
    settings,
    remove,
    warnings,
    start: (id: number, texts?: Texts) => discoverCluster(world, settings(id, texts)),
    pass: (ms: number) => sleep(world, ms),
    list: (path: string) => listChildren(client, path),
    read: async (path: string) => parseJsonObject(await readText(client, path)),
    write: (path: string, value: unknown) =>
      makePath(client, path).then(() => client.setData(path, Buffer.from(JSON.stringify(value)))),
    /** The sessions of brokers that are not closed. */
    async sessions(): Promise<ZooKeeperClient[]> {
      const clients = await Promise.all(mock.calls.map(({ result }) => result?.catch(() => undefined)))
      return clients.flatMap((one) => (one?.isClosed === false ? [one] : []))
    }
  }
}

export type Site = Awaited<ReturnType<typeof prepare>>

export function scenario(title: string, run: (site: Site) => Promise<void>): void {
  test(title, async (t) => {
    const warnings: string[] = []
    const options = {
      seed: 1,
      disk: { slowChance: 0 },
      logLevel: 'WARN',
      onLog: (line: string) => warnings.push(line)
    } as const
    await simulate(options, (sim) => sim.complete(prepare(sim, t, warnings).then(run), { maxVirtualMs: 200_000 }))
  })
}

export function replay(records: readonly MetadataRecord[], base = MetadataImage.EMPTY): MetadataImage {
  const delta = new MetadataDelta(base)
  for (const record of records) delta.replay(record)
  return delta.apply(base.provenance)
}

export function topicRecords(name: string, partitions = 1): MetadataRecord[] {
  const topicId = deriveUuid(name)
  const partition = (_: unknown, partitionId: number) =>
    metadataRecord('PartitionRecord', 0, {
      topicId,
      partitionId,
      replicas: [0, 1],
      isr: [1],
      leader: 1,
      leaderEpoch: 4
    })
  return [metadataRecord('TopicRecord', 0, { name, topicId }), ...Array.from({ length: partitions }, partition)]
}
