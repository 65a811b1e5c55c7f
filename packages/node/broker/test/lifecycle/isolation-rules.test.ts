import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findDroppedFollowers, shouldRedirect } from '../../src/lifecycle/isolation-rules.ts'

test('a leader drops the unreachable followers that block writes, if enough replicas remain', () => {
  type Row = { minIsr?: number; behind?: number[]; unreachable?: number[]; overdue?: number[]; peerCount?: number }
  const rows: [string, Row, number[]][] = [
    ['one broken link', {}, [3]],
    ['an idle partition', { behind: [] }, []],
    ['a follower that is only slow', { behind: [2] }, []],
    ['a follower that the minimum needs', { minIsr: 3 }, []],
    ['two of several peers', { minIsr: 1, unreachable: [2, 3], peerCount: 3 }, [2, 3]],
    ['two peers, of which the minimum needs one', { unreachable: [2, 3], peerCount: 3 }, []],
    ['a leader that reaches nobody', { minIsr: 1, unreachable: [2, 3] }, []],
    ['the same, with one link that broke only recently', { minIsr: 1, unreachable: [2, 3], overdue: [3] }, []],
    ['a link that broke only recently', { overdue: [] }, []],
    ['the only other broker', { peerCount: 1 }, [3]]
  ]
  for (const [title, { minIsr = 2, behind = [2, 3], unreachable = [3], overdue, peerCount = 2 }, expected] of rows) {
    assert.deepEqual(
      findDroppedFollowers(
        { isr: [1, 2, 3], minIsr, behind },
        { unreachable, overdue: overdue ?? unreachable, peerCount }
      ),
      expected,
      title
    )
  }
})

test('an isolated broker redirects its clients once an election would be over, unless it can still commit', () => {
  const rows: [string, object, boolean][] = [
    ['cut off from all', {}, true],
    ['during an election', { isolatedMs: 2000 }, false],
    ['the only broker', { hasOtherBrokers: false }, false],
    ['its followers fetch', { hearsFollower: true }, false],
    ['one partition is blocked', { hearsFollower: true, leadsBlockedPartition: () => true }, true]
  ]
  for (const [title, fields, expected] of rows) {
    const facts = {
      isolatedMs: 4000,
      sinceReturnMs: 4000,
      hasOtherBrokers: true,
      hearsFollower: false,
      leadsBlockedPartition: () => false
    }
    assert.equal(shouldRedirect({ ...facts, ...fields }), expected, title)
  }
})
