import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataResponse } from '@odradek/protocol'
import { emptyMetadata, mergeMetadata } from '../../src/network/metadata.ts'
import { isReplaced } from '../../src/network/silence-monitor.ts'

const SILENT = { id: 1, host: 'b1', port: 9092 }

/** `hosts` has the address of broker 1, or is empty if that broker is fenced. */
function merge(known: typeof emptyMetadata, { hosts = ['b1'], leaderId = 1, leaderEpoch = 5, controllerId = 1 }) {
  const brokers = hosts.map((host) => ({ nodeId: 1, host, port: 9092 }))
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, leaderId, leaderEpoch }] }]
  return mergeMetadata(known, MetadataResponse.create({ brokers, topics, controllerId }), { isAll: false, now: 0 })
}

const CASES: [title: string, report: Parameters<typeof merge>[1], expected: boolean][] = [
  ['is still registered', {}, false],
  ['is registered and has handed over its partition', { leaderId: 2, leaderEpoch: 6 }, false],
  ['is fenced and has a successor', { hosts: [], leaderId: 2, leaderEpoch: 6 }, true],
  ['is fenced without a successor', { hosts: [], leaderId: -1, leaderEpoch: 6 }, true],
  ['is unknown to a lagging witness', { hosts: [], leaderId: 2, leaderEpoch: 4 }, false],
  ['has restarted at another address', { hosts: ['elsewhere'] }, true],
  ['is still the active controller', { controllerId: 1 }, false],
  ['was the active controller before an ongoing election', { controllerId: -1 }, false],
  ['is no longer the active controller', { controllerId: 2 }, true]
]

for (const [title, report, expected] of CASES) {
  test(`a silent node that ${title} is ${expected ? 'disconnected' : 'awaited'}`, () => {
    const known = merge(emptyMetadata, {})
    const usesControllers = 'controllerId' in report
    assert.equal(isReplaced(SILENT, { known, reported: merge(known, report), usesControllers }), expected)
  })
}
