import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { reportLostReplicas } from '../../src/lifecycle/lost-replicas.ts'
import { controllerWith } from '../support/peers.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'

test('a broker with lost records starts only when the controller knows of them', async () => {
  const rows: [Outcome[], number, string?][] = [
    [[ErrorCode.NOT_CONTROLLER, 0, ErrorCode.REQUEST_TIMED_OUT, 0], 4],
    [[ErrorCode.STALE_BROKER_EPOCH], 1, 'REGISTRATION_FAILED'],
    [[ErrorCode.REQUEST_TIMED_OUT], 120, 'REGISTRATION_FAILED']
  ]
  for (const [script, requests, code] of rows) {
    const { cluster, state, request, finish } = scriptedCluster(script, (errorCode) => ({ errorCode }))
    const metadata = { ...controllerWith(request), image: cluster.image, whenCaughtUp: async () => true }
    const report = reportLostReplicas(
      { ...cluster, metadata, brokerEpoch: 200, startup: { throwIfCancelled() {} } },
      []
    )

    assert.equal(await finish(report.catch((error) => error.code)), code)
    assert.equal(state.requests, requests)
  }
})
