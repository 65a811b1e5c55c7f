// The records of Apache Kafka's internal topics: read they give the state that their REST interface showed, and ours
// are the same bytes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import { type ConfigChange, ConfigState, configRecords } from '../../src/distributed/config-state.ts'
import { type Status, StatusState, statusRecords } from '../../src/distributed/status-state.ts'
import { CONNECTOR } from '../../src/distributed/work.ts'

interface Line {
  topic: string
  offset: number
  key: string
  valueHex: string | null
  value: string | null
}

const hexOf = ({ value }: { value: Buffer | null }): string | null => value?.toString('hex') ?? null

test('the config topic of Apache Kafka is read, and written in the same format', () => {
  const goldens = openGoldens()
  const state = new ConfigState()
  const changes: ConfigChange[] = []
  let stopped = false
  for (const { topic, offset, key, value, valueHex } of goldens.lines<Line>('connect-topics.ndjson')) {
    if (topic !== 'connect-configs') continue
    const content = key === 'session-key' ? '{"key":"AAAA","algorithm":"HmacSHA256","creation-timestamp":5}' : value
    const change = state.apply(key, content === null ? null : Buffer.from(content), offset)
    if (change !== undefined) changes.push(change)
    stopped ||= state.view.targetState('file-src') === 'STOPPED' && state.view.taskConfigs('file-src').length === 0
    const written = rewritten(key, value)
    if (written !== undefined) assert.deepEqual([written.key, hexOf(written)], [key, valueHex])
  }
  assert.deepEqual(state.sessionKey, { key: Buffer.alloc(3), algorithm: 'HmacSHA256', createdMs: 5 })
  assert.equal(state.offset, 34)
  assert.ok(stopped)
  assert.deepEqual([...state.view.connectors.keys()], ['a/b c', 'file-sink'])
  assert.equal(state.view.targetState('a/b c'), 'STOPPED')
  assert.equal(
    state.view.taskConfigs('file-sink')[0]?.['task.class'],
    'org.apache.kafka.connect.file.FileStreamSinkTask'
  )
  assert.deepEqual(
    changes.filter(({ kind }) => kind === 'restart' || kind === 'logger'),
    [
      { kind: 'restart', request: { connector: 'file-sink', includeTasks: true, onlyFailed: true } },
      { kind: 'restart', request: { connector: 'file-sink', includeTasks: true, onlyFailed: false } },
      { kind: 'logger', logger: 'org.apache.kafka.connect.y', level: 'INFO' }
    ]
  )
})

/** The record that this worker would write in place of the given one. */
function rewritten(key: string, value: string | null) {
  const content = value === null || key === 'session-key' ? null : JSON.parse(value)
  if (key.startsWith('connector-'))
    return configRecords.connector(key.slice('connector-'.length), content?.properties ?? null)
  if (key.startsWith('target-state-')) {
    const target = content && (content['state.v2'] === 'STARTED' ? 'RUNNING' : content['state.v2'])
    return configRecords.target(key.slice('target-state-'.length), target)
  }
  if (key.startsWith('commit-')) return configRecords.commit(key.slice('commit-'.length), content.tasks)
  if (key.startsWith('task-')) return configRecords.task(key.slice('task-'.length, -2), 0, content.properties)
  if (key.startsWith('restart-connector-'))
    return configRecords.restart({
      connector: 'file-sink',
      includeTasks: content['include-tasks'],
      onlyFailed: content['only-failed']
    })
  if (key.startsWith('logger-cluster-')) return configRecords.logger(key.slice('logger-cluster-'.length), content.level)
  return undefined
}

test('the status topic of Apache Kafka is read, and written in the same format', () => {
  const goldens = openGoldens()
  const state = new StatusState()
  let sawTopic = false
  for (const { topic, key, valueHex } of goldens.lines<Line>('connect-topics.ndjson')) {
    if (topic !== 'connect-status') continue
    const bytes = valueHex === null ? null : Buffer.from(valueHex, 'hex')
    state.apply(key, bytes)
    sawTopic ||= state.hasTopic('file-src', 'lines')
    const unit = /^status-(connector|task)-(.+?)(?:-(\d+))?$/.exec(key)
    if (unit === null || bytes === null) continue
    const { state: named, trace, worker_id: workerId, generation, version } = JSON.parse(bytes.toString())
    const status: Status = { state: named, trace, workerId, generation, version }
    const task = unit[1] === 'task' ? Number(unit[3]) : CONNECTOR
    const written = statusRecords.unit({ connector: unit[2], task }, status)
    assert.deepEqual([written.key, hexOf(written)], [key, valueHex])
  }
  assert.ok(sawTopic)
  assert.equal(state.get({ connector: 'file-sink', task: CONNECTOR })?.state, 'UNASSIGNED')
  assert.deepEqual(state.taskConfigs('failing'), [])
})

test('task configs that compaction left incomplete are ignored until they are written again', () => {
  const state = new ConfigState()
  const records = [
    configRecords.connector('c', { 'connector.class': 'x' }),
    configRecords.task('c', 1, { n: '1' }),
    configRecords.commit('c', 2)
  ]
  for (const [offset, { key, value }] of records.entries()) state.apply(key, value, offset)
  assert.deepEqual([state.view.taskConfigs('c'), state.view.committedTasks('c')?.isComplete], [[], false])
  for (const { key, value } of [
    configRecords.task('c', 0, { n: '0' }),
    configRecords.task('c', 1, { n: '1' }),
    records[2]
  ])
    state.apply(key, value, 9)
  assert.deepEqual(state.view.taskConfigs('c'), [{ n: '0' }, { n: '1' }])
  assert.throws(() => state.apply('something', Buffer.from('{}'), 10), /not a Connect key/)
  assert.throws(() => state.apply('connector-c', Buffer.from('no json'), 11))
})
