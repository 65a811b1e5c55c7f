import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeAssignment,
  decodeWorkerState,
  encodeAssignment,
  encodeWorkerState,
  parseProtocols
} from '../../src/distributed/group-protocol.ts'
import { CONNECTOR, toWork } from '../../src/distributed/work.ts'

const running = toWork([
  { connector: 'a', task: CONNECTOR },
  { connector: 'a', task: 0 },
  { connector: 'b', task: 3 }
])

test('the metadata of a joining worker round-trips, except that the eager protocol leaves out its work', () => {
  const state = { url: 'http://host:8083/', configOffset: -1, running }
  for (const protocol of parseProtocols('sessioned') ?? []) {
    const decoded = decodeWorkerState(encodeWorkerState(protocol, state))
    assert.deepEqual(decoded, protocol.version === 0 ? { ...state, running: new Map() } : state)
  }
  assert.equal(parseProtocols('constructor'), undefined)
})

test('an assignment round-trips, and a truncated one is an error', () => {
  const revoked = toWork([{ connector: 'ü', task: 7 }])
  const assignment = {
    error: 0,
    leader: 'm',
    leaderUrl: 'http://l/',
    configOffset: 12,
    assigned: running,
    revoked,
    delayMs: 500
  }
  const bytes = encodeAssignment({ version: 2 }, assignment)
  assert.deepEqual(decodeAssignment(bytes), assignment)
  for (let size = 0; size < 26; size++) assert.throws(() => decodeAssignment(bytes.subarray(0, size)), RangeError)
  const eager = encodeAssignment({ version: 0 }, assignment)
  assert.deepEqual(decodeAssignment(eager), { ...assignment, revoked: new Map(), delayMs: 0 })
})
