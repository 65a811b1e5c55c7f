// A query never reports a key as missing because its partition is on its way.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { string } from '@odradek/client'
import { createSimulation } from '@odradek/world/sim'
import { KeyQuery } from '../../src/index.ts'
import { SimulatedCluster, text } from '../simulated.ts'

for (const groupProtocol of ['classic', 'streams'] as const) {
  test(`keys are found or unavailable while another instance comes and goes: ${groupProtocol}`, async () => {
    const sim = createSimulation({ seed: 1, logLevel: 'ERROR' })
    const cluster = await SimulatedCluster.start(sim, { users: 4 })
    const keys = [...'abcdefgh']
    const [own, other] = ['own', 'other'].map((node) =>
      cluster.instance(node, (builder) => builder.table('users', { ...text, store: 'users' }), {
        groupProtocol,
        applicationServer: `${node}:80`,
        commitIntervalMs: 100
      })
    )
    const ask = (key: string): string => {
      if (own.metadataForKey('users', key, string())?.activeHost === 'other:80') return 'elsewhere'
      try {
        return own.keyValueStore<string, string>('users').get(key) ?? 'missing'
      } catch (error) {
        if (error instanceof OdradekError && error.code === 'STORE_UNAVAILABLE') return 'unavailable'
        throw error
      }
    }
    const hasAll = (): boolean => keys.every((key) => ask(key) === 'known')

    await sim.complete(
      cluster.send(
        'users',
        keys.map((key) => [key, 'known'])
      )
    )
    await sim.complete(own.start().then(() => cluster.until(hasAll)))
    await sim.advance(1000)

    let isOver = false
    const visit = async (): Promise<void> => {
      await other.start()
      await cluster.until(() => other.threads()[0].activeTasks.length > 0 && keys.map(ask).includes('elsewhere'))
      await cluster.until(() => keys.some((key) => ask(`no-${key}`) === 'missing'))
      await other.close()
      await cluster.until(hasAll)
      isOver = true
    }
    const keepAsking = async (): Promise<void> => {
      for (; !isOver; await cluster.sleep(1)) assert.ok(!keys.map(ask).includes('missing'))
    }
    await sim.complete(Promise.all([visit(), keepAsking()]))

    await sim.complete(cluster.until(() => ask('nobody') === 'missing'))
  })
}

for (const groupProtocol of ['classic', 'streams'] as const) {
  test(`keys are found or unavailable while threads come and go, without applicationServer: ${groupProtocol}`, async () => {
    const sim = createSimulation({ seed: 1, logLevel: 'ERROR' })
    const cluster = await SimulatedCluster.start(sim, { users: 4 })
    const keys = [...'abcdefgh']
    const own = cluster.instance('own', (builder) => builder.table('users', { ...text, store: 'users' }), {
      groupProtocol,
      commitIntervalMs: 100
    })

    const readers = [
      (key: string) => own.keyValueStore<string, string>('users').get(key),
      (key: string) => own.query({ store: 'users', query: KeyQuery.withKey<string, string>(key) }).onlyPartitionResult
    ]
    const ask = (key: string): string[] =>
      readers.map((read) => {
        try {
          return read(key) ?? 'missing'
        } catch (error) {
          if (error instanceof OdradekError && error.code === 'STORE_UNAVAILABLE') return 'unavailable'
          throw error
        }
      })
    const hasAll = (): boolean => keys.flatMap(ask).every((result) => result === 'known')

    const records = keys.map((key): [string, string] => [key, 'known'])
    await sim.complete(cluster.send('users', records))
    await sim.complete(own.start().then(() => cluster.until(hasAll)))
    await sim.advance(1000)

    let isOver = false
    const visit = async (): Promise<void> => {
      own.addStreamThread()
      await cluster.until(() => own.threads().every(({ activeTasks }) => activeTasks.length > 0) && hasAll())
      await own.removeStreamThread()
      await cluster.until(hasAll)
      isOver = true
    }
    const keepAsking = async (): Promise<void> => {
      for (; !isOver; await cluster.sleep(5)) assert.ok(!keys.flatMap(ask).includes('missing'))
    }
    await sim.complete(Promise.all([visit(), keepAsking()]))

    await sim.complete(cluster.until(() => ask('nobody').every((result) => result === 'missing')))
  })
}

for (const groupProtocol of ['classic', 'streams'] as const) {
  test(`an instance is the host of the keys of all its threads: ${groupProtocol}`, async () => {
    const sim = createSimulation({ seed: 1, logLevel: 'ERROR' })
    const cluster = await SimulatedCluster.start(sim, { users: 4 })
    const own = cluster.instance('own', (builder) => builder.table('users', { ...text, store: 'users' }), {
      groupProtocol,
      applicationServer: 'own:80',
      numStreamThreads: 2
    })
    const isSpread = (): boolean => own.threads().every(({ activeTasks }) => activeTasks.length === 2)

    await sim.complete(own.start().then(() => cluster.until(isSpread)))
    // The hosts arrive with the next heartbeats.
    await sim.advance(11_000)

    const hosts = [0, 1, 2, 3].map((partition) => own.metadataForKey('users', 'k', () => partition)?.activeHost)
    assert.deepEqual(hosts, Array(4).fill('own:80'))
  })
}
