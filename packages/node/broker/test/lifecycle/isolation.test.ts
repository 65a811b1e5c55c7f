import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FAILOVER } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { Isolation } from '../../src/lifecycle/isolation.ts'
import { VirtualNode } from '../support/virtual-node.ts'

test('an isolated broker keeps its clients for a while after a silent follower has fetched again', async () => {
  const node = new VirtualNode({ 'odradek.failover.rules.enable': 'false' })
  const isolation = new Isolation(
    partial({
      cluster: node,
      replicas: node.replicas,
      metadata: { isIsolated: true, isQuorumDown: false, quorumSilenceMs: 0, membership: { voters: [] } },
      fetchers: { all: () => [] },
      lifecycle: { heartbeatSoon() {} }
    })
  )
  isolation.onImage()
  await node.world.advance(FAILOVER.redirectAfterMs)
  assert.equal(isolation.isRedirecting, true)

  // The follower is silent again long before the end of this wait.
  isolation.onFollowerFetch(2, 0)
  await node.world.advance(FAILOVER.redirectAfterReturnMs - FAILOVER.checkMs)
  assert.equal(isolation.isRedirecting, false)

  await node.world.advance(FAILOVER.checkMs)
  assert.equal(isolation.isRedirecting, true)
})
