// Lets brokers run release 0.12 or later. OLD_RELEASE is its checkout, after `npm ci`.
// OLD_BROKERS lists their ids.
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isTooOldToMix, OLDEST_MIXED_RELEASE } from '@odradek/protocol'
import type { Release } from '@odradek/testkit/broker'

const { OLD_RELEASE, OLD_BROKERS = '2' } = process.env

async function load(folder: string): Promise<Release> {
  const from = (name: string) =>
    import(pathToFileURL(resolve(folder, 'node_modules/@odradek', name, 'src/index.ts')).href)
  assert.ok(!isTooOldToMix((await from('base')).VERSION), `OLD_RELEASE must be ${OLDEST_MIXED_RELEASE} or later`)
  return {
    BrokerServer: (await from('broker')).BrokerServer,
    loadBrokerConfig: (await from('config')).loadBrokerConfig
  }
}

const release = OLD_RELEASE === undefined ? undefined : await load(OLD_RELEASE)

export function releaseOf(brokerId: number): Release | undefined {
  return OLD_BROKERS.split(',').includes(String(brokerId)) ? release : undefined
}
