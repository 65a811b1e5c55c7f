import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataResponse } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import type { Endpoint } from '../../src/network/bootstrap.ts'
import { emptyMetadata, toNodes } from '../../src/network/metadata.ts'
import { type LoaderOptions, MetadataLoader } from '../../src/network/metadata-loader.ts'

test('while the same broker keeps failing, the other brokers are asked in turn', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const brokers = [1, 2, 3, 4].map((nodeId) => ({ nodeId, host: 'broker', port: nodeId, rack: null }))
    const response = MetadataResponse.create({ brokers })
    const askedPorts: number[] = []
    const loader = new MetadataLoader(
      partial<LoaderOptions>({
        world: sim.node('client').world,
        pool: {
          // The pool prefers the lower ports, as it does connected brokers.
          rank: ({ port }: Endpoint) => port,
          isSilent: () => false,
          get: ({ port }: Endpoint) => {
            askedPorts.push(port)
            return { send: () => response, versionFor: () => 12 }
          }
        },
        silentAddresses: new Set(),
        timeoutMs: 1000,
        closing: new AbortController().signal,
        known: () => ({ ...emptyMetadata, nodes: toNodes(response.brokers) }),
        onLoaded: () => {}
      })
    )

    for (const suspect of [0, 0, 0, 0, 1]) {
      loader.suspect = brokers[suspect]
      await sim.complete(loader.load({ isAll: true, names: new Set(), ids: new Set(), allowAutoTopicCreation: false }))
    }
    assert.deepEqual(askedPorts, [2, 3, 4, 2, 1])
  })
})

test('waiting loads share a request only if they agree on auto-creation', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const brokers = [{ nodeId: 1, host: 'broker', port: 1, rack: null }]
    const asked: string[] = []
    const send = (
      _request: unknown,
      _response: unknown,
      { topics, allowAutoTopicCreation }: { topics: { name: string }[]; allowAutoTopicCreation: boolean }
    ) => {
      asked.push(`${topics.map(({ name }) => name)} ${allowAutoTopicCreation}`)
      return MetadataResponse.create({ brokers })
    }
    const loader = new MetadataLoader(
      partial<LoaderOptions>({
        world: sim.node('client').world,
        pool: { rank: () => 0, isSilent: () => false, get: () => ({ send, versionFor: () => 12 }) },
        silentAddresses: new Set(),
        timeoutMs: 1000,
        closing: new AbortController().signal,
        known: () => ({ ...emptyMetadata, nodes: toNodes(brokers) }),
        onLoaded: () => {}
      })
    )

    const loads = ['first', 'a', 'declared', 'b'].map((name) =>
      loader.load({ isAll: false, names: new Set([name]), ids: new Set(), allowAutoTopicCreation: name !== 'declared' })
    )
    await sim.complete(Promise.all(loads))
    assert.deepEqual(asked, ['first true', 'a,b true', 'declared false'])
  })
})
