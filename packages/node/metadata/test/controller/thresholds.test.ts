// The order of the failover thresholds, among themselves and against Kafka's defaults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerConfigDefinitions } from '@odradek/config'
import { FAILOVER } from '../../src/controller/failover/thresholds.ts'

const byDefault = (name: string): number => Number(brokerConfigDefinitions.get(name)?.default)
const heartbeatMs = byDefault('broker.heartbeat.interval.ms')
const sessionMs = byDefault('broker.session.timeout.ms')
const quorumFetchMs = byDefault('controller.quorum.fetch.timeout.ms')
const replicaLagMs = byDefault('replica.lag.time.max.ms')
const { checkMs, graceMs, probeTimeoutMs, hostProbeIntervalMs } = FAILOVER

/** Each list must increase strictly. */
const ORDERS: Record<string, number[]> = {
  'a heartbeat is late after its interval, and before a second one is due': [
    heartbeatMs,
    FAILOVER.overdueHeartbeatMs,
    sessionMs / FAILOVER.linkReportSessionDivisor,
    2 * heartbeatMs,
    sessionMs
  ],
  'a host is a suspect before it is fenced, and is fenced before its session expires': [
    hostProbeIntervalMs,
    FAILOVER.suspectProbes * hostProbeIntervalMs,
    Math.max(FAILOVER.hostProbesMin * hostProbeIntervalMs, sessionMs / FAILOVER.hostProbeSessionDivisor),
    sessionMs
  ],
  'a controller doubts its own network before its voters replace it': [FAILOVER.quorumSilenceMs, quorumFetchMs],
  'a cut-off broker stops judging links before it redirects its clients, and does both within its session': [
    checkMs,
    graceMs,
    FAILOVER.offlineMs,
    FAILOVER.redirectAfterMs,
    FAILOVER.redirectAfterReturnMs,
    sessionMs
  ],
  'a probe that times out is late in at least one round': [checkMs, FAILOVER.linkRoundMs, probeTimeoutMs],
  'a request to probe all peers lasts until the next heartbeat, and until a probe has timed out': [
    Math.max(heartbeatMs, FAILOVER.linkRoundMs + probeTimeoutMs),
    FAILOVER.probeAllHeartbeats * heartbeatMs
  ],
  'the controller gets a heartbeat about a broken link before the leaders act, and they act before the usual limit': [
    FAILOVER.firstLinkProbeMs,
    sessionMs + heartbeatMs,
    sessionMs + FAILOVER.linkFencingMs,
    replicaLagMs
  ]
}

for (const [title, values] of Object.entries(ORDERS))
  test(title, () => {
    for (let at = 1; at < values.length; at++) assert.ok(values[at - 1] < values[at], values.join(' < '))
  })

test('the age of a broken link includes the silence before its first probe, and that probe', () => {
  assert.equal(FAILOVER.firstLinkProbeMs, graceMs + probeTimeoutMs)
})
