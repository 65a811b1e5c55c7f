import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerConfig } from '@odradek/config'
import type { BrokerRegistration, MetadataImage } from '@odradek/metadata'
import { coreBrokerId } from '@odradek/placement'
import { chooseDurability } from '../../src/replica/durability.ts'

const DEFAULT = { 'odradek.single.machine.sync.enable': 'true' }
const CORE = coreBrokerId({ nodeId: 1, core: 2 })
const HOSTS = new Map([
  [1, 'a.example.com'],
  [2, 'b.example.com'],
  [3, 'A.example.com'],
  [4, '127.0.0.1'],
  [5, 'localhost'],
  [CORE, 'localhost']
])

function choose(settings: Record<string, string>, replicas: number[], addingReplicas: number[] = []): string {
  const register = (id: number, host: string) => {
    const listeners = new Map([
      ['EXTERNAL', { host: 'balancer.example.com' }],
      ['PLAINTEXT', { host }]
    ])
    return [id, { id, listeners } as unknown as BrokerRegistration] as const
  }
  const brokers = new Map(Array.from(HOSTS, ([id, host]) => register(id, host)))
  const config = new BrokerConfig(new Map(Object.entries(settings)))
  return chooseDurability(config, { brokers } as unknown as MetadataImage, { replicas, addingReplicas })
}

test('replicas sync if they are all on one machine', () => {
  for (const replicas of [[1], [1, CORE], [1, 3], [4, 5], [1, 99]]) {
    assert.equal(choose(DEFAULT, replicas), 'sync', replicas.join())
  }
  for (const replicas of [
    [1, 2],
    [CORE, 2],
    [1, 3, 2]
  ]) {
    assert.equal(choose(DEFAULT, replicas), 'page-cache', replicas.join())
  }
})

test('a replica on another machine counts only when its reassignment is complete', () => {
  assert.equal(choose(DEFAULT, [1, 2], [2]), 'sync')
})

test('an explicit durability applies to every partition, and a plain node keeps the model of Apache Kafka', () => {
  assert.equal(choose({ ...DEFAULT, 'odradek.durability': 'page-cache' }, [1]), 'page-cache')
  assert.equal(choose({ ...DEFAULT, 'odradek.durability': 'sync' }, [1, 2]), 'sync')
  assert.equal(choose({}, [1]), 'page-cache')
})
