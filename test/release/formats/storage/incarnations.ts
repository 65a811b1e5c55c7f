// The incarnation ids in the registrations of brokers, with the kernel and the durability of each. A later process
// compares them with its own id, so the hash of a kernel must not change either.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { createNodeWorld } from '@odradek/world/node'
import { createIncarnationId, readIncarnation } from '../../../../packages/node/metadata/src/image/incarnation.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'incarnations.json'
const DURABILITIES = ['page-cache', 'sync', 'by-isr'] as const
const BOOT_ID = '5f0c2a9e-7b1d-4c36-9a58-e3d47f60b812'
const BROKERS = DURABILITIES.flatMap((durability) => [BOOT_ID, undefined].map((kernelId) => ({ durability, kernelId })))

export const incarnations: StoredFormat = {
  name: 'incarnations',
  title: "a broker's registration has its durability, and shows whether a later process runs on the same kernel",

  async record(folder) {
    const { random } = createNodeWorld({ logLevel: 'OFF' })
    const ids = BROKERS.map(({ durability, kernelId }) => createIncarnationId({ random, kernelId }, durability))
    writeJson(join(folder, FILE), ids)
  },

  async verify(folder) {
    const { random } = createNodeWorld({ logLevel: 'OFF' })
    const { kernel } = readIncarnation({ incarnationId: createIncarnationId({ random, kernelId: BOOT_ID }) })
    assert.ok(kernel)
    assert.deepEqual(
      readJson<string[]>(join(folder, FILE)).map((incarnationId) => readIncarnation({ incarnationId })),
      BROKERS.map(({ durability, kernelId }) => ({ durability, kernel: kernelId && kernel }))
    )
  }
}
