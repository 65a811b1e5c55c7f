import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiVersionsRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { World } from '@odradek/world'
import { decodeBrokerProcess, encodeBrokerProcess, ProcessWatch } from '../../src/process-watch.ts'

const broker = { brokerId: 1, brokerEpoch: 5, host: 'one', port: 9092 }

/** Steps with a `+` follow each other without a turn of the event loop. */
const cases: [title: string, steps: string, expected: { probes: number; ended: number }][] = [
  ['has ended when its lifeline closes and its address refuses', 'open open refuse close', { probes: 2, ended: 1 }],
  ['has ended when its listener closes after its lifeline', 'open close refuse', { probes: 3, ended: 1 }],
  ['runs while its address accepts', 'open close', { probes: 5, ended: 0 }],
  ['may run while its address is silent', 'open silence close', { probes: 5, ended: 0 }],
  ['may run when its address has never accepted', 'refuse open close', { probes: 1, ended: 0 }],
  ['is probed again until its address has accepted', 'refuse open accept open refuse close', { probes: 3, ended: 1 }],
  ['runs while its lifeline is open', 'open refuse check closeSecond', { probes: 1, ended: 0 }],
  ['runs when it has replaced its lifeline', 'open second refuse close', { probes: 2, ended: 0 }],
  ['is watched on its new lifeline', 'open close second refuse closeSecond', { probes: 4, ended: 1 }],
  ['is not reported when it returns during a probe', 'open refuse close+second', { probes: 3, ended: 0 }],
  ['is not replaced by one of an earlier epoch', 'open earlier refuse close', { probes: 2, ended: 1 }],
  ['must accept again under a new epoch', 'open refuse later close', { probes: 2, ended: 0 }],
  ['has one probe at a time', 'open refuse close+check', { probes: 2, ended: 1 }],
  ['has one series of retries at a time', 'open close check', { probes: 6, ended: 0 }],
  ['is not reported without a session', 'open refuse close+standby', { probes: 2, ended: 0 }],
  ['is reported when the standby becomes active', 'standby open refuse close active check', { probes: 2, ended: 1 }],
  ['is not probed after a stop', 'open close stop refuse', { probes: 2, ended: 0 }]
]

for (const [title, steps, expected] of cases)
  test(`a process ${title}`, async () => {
    const seen = { probes: 0, ended: 0, sockets: 0 }
    let code = ''
    let hasSession = true
    const connect = async () => {
      seen.probes++
      if (code !== '') throw Object.assign(new Error(code), { code })
      seen.sockets++
      return { setHandlers() {}, destroy: () => seen.sockets-- }
    }
    const world = Object.assign(new VirtualWorld(), { network: { connect } })
    const watch = new ProcessWatch(partial<World>(world), {
      isWatched: () => hasSession,
      onEnded: () => seen.ended++
    })
    const actions: Record<string, () => void> = {
      open: () => watch.onLifeline(broker, 'first'),
      second: () => watch.onLifeline(broker, 'second'),
      earlier: () => watch.onLifeline({ ...broker, brokerEpoch: 4 }, 'second'),
      later: () => watch.onLifeline({ ...broker, brokerEpoch: 6 }, 'first'),
      close: () => watch.onDisconnected('first'),
      closeSecond: () => watch.onDisconnected('second'),
      accept: () => (code = ''),
      refuse: () => (code = 'ECONNREFUSED'),
      silence: () => (code = 'ETIMEDOUT'),
      standby: () => (hasSession = false),
      active: () => (hasSession = true),
      check: () => watch.check(1),
      stop: () => watch.stop()
    }
    for (const step of steps.split(' ')) {
      for (const name of step.split('+')) actions[name]()
      await world.settle()
    }
    await world.advance(5000)
    assert.deepEqual(seen, { ...expected, sockets: 0 })
  })

test('a lifeline without a host, or with an oversized one, names no process', () => {
  const decode = (host: string) =>
    decodeBrokerProcess({
      ...ApiVersionsRequest.create({}),
      unknownTaggedFields: encodeBrokerProcess({ ...broker, host })
    })
  assert.deepEqual(['one', '', 'x'.repeat(256)].map(decode), [broker, undefined, undefined])
})
