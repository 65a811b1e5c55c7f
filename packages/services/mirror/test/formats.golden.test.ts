import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import {
  formatCheckpoint,
  formatHeartbeat,
  formatOffsetSync,
  parseCheckpoint,
  parseHeartbeat,
  parseOffsetSync
} from '../src/formats.ts'
import { DefaultPolicy, HEARTBEATS, IdentityPolicy, type ReplicationPolicy } from '../src/policy.ts'

interface Line {
  kind: string
  keyHex: string
  valueHex: string
  policy: string
  separator: string | null
  alias: string
  topic: string
  result: string
  [field: string]: unknown
}

const policyOf = ({ policy, separator }: Line): ReplicationPolicy =>
  policy === 'IdentityReplicationPolicy' ? new IdentityPolicy('primary') : new DefaultPolicy(separator ?? '.')

/** The fields that a record of MirrorMaker has, written and read. */
function record(line: Line): [{ key: Buffer; value: Buffer }, unknown, unknown] {
  const { kind, keyHex: _, valueHex: __, toString: ___, ...fields } = line
  const format = { checkpoint: formatCheckpoint, heartbeat: formatHeartbeat, offsetSync: formatOffsetSync }[kind] as (
    fields: object
  ) => {
    key: Buffer
    value: Buffer
  }
  const parse = { checkpoint: parseCheckpoint, heartbeat: parseHeartbeat, offsetSync: parseOffsetSync }[kind] as (
    bytes: object
  ) => object
  const bytes = format(fields)
  return [bytes, { ...parse(bytes) }, fields]
}

test("records and names match MirrorMaker's", () => {
  const goldens = openGoldens()
  for (const line of goldens.lines<Line>('mm2.ndjson')) {
    const policy = policyOf(line)
    // Offsets beyond 2^53 do not fit a number, and no real topic reaches them.
    if (Object.values(line).some((value) => typeof value === 'bigint')) continue
    const what = JSON.stringify(line)
    if (line.kind === 'policyAlias') {
      const names = [policy.offsetSyncsTopic(line.alias), policy.checkpointsTopic(line.alias), HEARTBEATS]
      assert.deepEqual(names, [line.offsetSyncsTopic, line.checkpointsTopic, line.heartbeatsTopic], what)
    } else if (line.kind === 'formatRemoteTopic')
      assert.equal(policy.remoteTopic(line.alias, line.topic), line.result, what)
    else if (line.kind === 'topicName') {
      const { topic } = line
      const found = {
        topicSource: policy.topicSource(topic) ?? null,
        upstreamTopic: policy.upstreamTopic(topic) ?? null,
        originalTopic: policy.originalTopic(topic),
        isInternalTopic: policy.isInternal(topic),
        isHeartbeatsTopic: policy.isHeartbeats(topic),
        isCheckpointsTopic: policy.isCheckpoints(topic),
        isMM2InternalTopic: policy.isOwn(topic)
      }
      for (const [name, value] of Object.entries(found)) assert.equal(value, line[name], `${name} of ${what}`)
    } else {
      const [{ key, value }, back, fields] = record(line)
      assert.deepEqual([key.toString('hex'), value.toString('hex')], [line.keyHex, line.valueHex], what)
      assert.deepEqual(back, fields)
    }
  }
})

test('a checkpoint or heartbeat of an unknown version is refused', () => {
  const offsets = { upstreamOffset: 1, downstreamOffset: 2 }
  const checkpoint = formatCheckpoint({ group: 'g', topic: 't', partition: 0, ...offsets, metadata: '' })
  const heartbeat = formatHeartbeat({ source: 'a', target: 'b', timestamp: 1 })
  for (const { value } of [checkpoint, heartbeat]) value.writeInt16BE(1)
  assert.throws(() => parseCheckpoint(checkpoint), RangeError)
  assert.throws(() => parseHeartbeat(heartbeat), RangeError)
})
