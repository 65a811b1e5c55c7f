import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CONNECTION,
  DESCRIPTOR_SHARES,
  HEAP_SHARES,
  LARGE_REQUESTS,
  LOOP,
  REQUESTS,
  RESPONSES
} from '../src/budgets.ts'

const sum = (shares: Record<string, number>): number => Object.values(shares).reduce((all, share) => all + share)

test('the budgets of a node leave room for each other', () => {
  assert(sum(HEAP_SHARES) < 1, 'clients cannot fill the heap')
  assert(sum(DESCRIPTOR_SHARES) < 1, 'descriptors remain for files in use')
  assert(
    REQUESTS.machineShare + RESPONSES.machineShare <= 0.5,
    'half of the memory remains for the heap and for caches'
  )
  assert(
    RESPONSES.countedShare + RESPONSES.singleShare <= RESPONSES.ampleShare,
    'one owner shrinks no response of another'
  )
  assert(RESPONSES.ampleShare < RESPONSES.patientShare, 'peers that do not read are closed before consumers wait')
  assert(
    RESPONSES.singleBytesMin < RESPONSES.bytesMax * (1 - RESPONSES.patientShare),
    'consumers leave room for followers'
  )
  assert(CONNECTION.unhandledBytesMax < REQUESTS.bytesMax, 'a waiting connection does not fill the memory for requests')
  assert(LOOP.waiterMs < LOOP.turnMs, 'several connections of an owner are served in a turn')
  assert(LOOP.turnMs < LOOP.longTurnMs, 'a turn within its budget causes no rest')
  assert(LARGE_REQUESTS.runningPerOwnerMax < LARGE_REQUESTS.runningMax, 'an owner leaves large requests to others')
})
