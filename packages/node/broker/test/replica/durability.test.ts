import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { BrokerConfig } from '@odradek/config'
import { type BrokerRegistration, createIncarnationId, type MetadataImage } from '@odradek/metadata'
import { coreBrokerId } from '@odradek/placement'
import { chooseDurability } from '../../src/replica/durability.ts'

const CORE = coreBrokerId({ nodeId: 1, core: 2 })
const random = createPrng(1)

/** The host of a node's inter-broker listener, and after an `@` its kernel, if that is known. */
type Place = string

/** Node 1 decides. The nodes have the ids 1, 2 and so on. */
function choose(
  places: readonly Place[],
  { isr = places.map((_, index) => index + 1), settings = {}, hasDisposableData = false } = {}
): string {
  const register = (place: Place, index: number) => {
    const [host, kernelId] = place.split('@')
    const listeners = new Map([
      ['EXTERNAL', { host: 'balancer.example.com' }],
      ['PLAINTEXT', { host }]
    ])
    const registration = { id: index + 1, listeners, incarnationId: createIncarnationId({ random, kernelId }) }
    return [registration.id, registration as unknown as BrokerRegistration] as const
  }
  const image = { brokers: new Map(places.map(register)) } as unknown as MetadataImage
  const config = new BrokerConfig(new Map(Object.entries({ 'node.id': '1', ...settings })))
  return chooseDurability({ world: { hasDisposableData }, config }, image, isr)
}

test('replicas sync unless they are on two machines', () => {
  const rows: [places: Place[], durability: string][] = [
    [['a@x'], 'sync'],
    [['a@x', 'b@x', 'c@x'], 'sync'],
    [['a@x', 'b@x', 'c@y'], 'page-cache'],
    [['balancer@x', 'balancer@y'], 'page-cache'],
    // Apache Kafka, or a system other than Linux.
    [['a'], 'sync'],
    [['a', 'A'], 'sync'],
    [['127.0.0.1', 'localhost'], 'sync'],
    [['a', 'b'], 'page-cache'],
    [['a@x', 'a'], 'sync'],
    [['a@x', 'b@x', 'c'], 'page-cache']
  ]
  for (const [places, durability] of rows) assert.equal(choose(places), durability, places.join())
})

test('only registered nodes in the ISR count, and the deciding replica itself', () => {
  const rows: [isr: number[], durability: string][] = [
    [[1], 'sync'],
    [[1, 2], 'sync'],
    [[1, CORE], 'sync'],
    [[1, 99], 'sync'],
    [[], 'sync'],
    [[2], 'sync'],
    [[3], 'page-cache'],
    [[CORE, 3], 'page-cache']
  ]
  for (const [isr, durability] of rows) assert.equal(choose(['a@x', 'b@x', 'c@y'], { isr }), durability, isr.join())
})

test('an explicit durability applies everywhere, and disposable data needs no sync without one', () => {
  const explicit = (value: string) => ({ settings: { 'odradek.durability': value } })
  assert.equal(choose(['a@x'], explicit('page-cache')), 'page-cache')
  assert.equal(choose(['a@x', 'b@y'], explicit('sync')), 'sync')
  assert.equal(choose(['a@x'], { hasDisposableData: true }), 'page-cache')
  assert.equal(choose(['a@x'], { hasDisposableData: true, ...explicit('sync') }), 'sync')
})

test('each process of a kernel has its own incarnation id', () => {
  const ids = new Set(Array.from({ length: 100 }, () => createIncarnationId({ random, kernelId: 'x' })))
  assert.equal(ids.size, 100)
})
