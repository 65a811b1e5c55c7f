import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  formatRecordedDeclarations,
  RECORDED_DECLARATIONS,
  readRecordedDeclarations
} from '../../src/declarations/messages.ts'
import { planDeclaration } from '../../src/declarations/plan.ts'

const RATE = 'odradek.queue.rate'
const POLICY = 'cleanup.policy'
const RETENTION = 'retention.ms'

interface State {
  readonly inherited?: string
  readonly override?: string
  readonly recorded?: string | null
}

const ROWS: [name: string, declared: string | null, state: State, step: string | undefined][] = [
  [RETENTION, '-1', { inherited: '1000' }, 'change'],
  [RETENTION, '1000', { inherited: '1000' }, undefined],
  [RETENTION, '999', { inherited: '1000' }, 'keepsFewer'],
  [RETENTION, '5000', { override: '-1', recorded: '-1' }, 'keepsFewer'],
  [RETENTION, null, { override: '-1', recorded: '-1' }, 'keepsFewer'],
  [RETENTION, '9223372036854775807', { override: '1000', recorded: '1000' }, 'change'],
  [RETENTION, '9223372036854775807', { inherited: '-1' }, 'change'],
  [RETENTION, '-1', { override: '9223372036854775807' }, undefined],
  [RETENTION, '2000', { override: '5', recorded: '1000' }, 'operator'],
  [RETENTION, '2000', { inherited: '5', recorded: '1000' }, 'operator'],
  [RETENTION, '1000', { override: '5', recorded: '1000' }, 'recorded'],
  [RETENTION, '5', { override: ' 5', recorded: '1000' }, 'adopt'],
  [RETENTION, '1000', { override: '5' }, 'operator'],
  [RETENTION, '1000', { override: '-1' }, undefined],
  ['retention.bytes', '9', { inherited: '-1' }, 'keepsFewer'],
  ['delete.retention.ms', '1', { inherited: '100' }, 'keepsFewer'],
  ['min.compaction.lag.ms', '0', { override: '5', recorded: '5' }, 'keepsFewer'],
  [POLICY, 'compact', { inherited: 'delete' }, 'fixed'],
  [POLICY, 'compact,delete', { override: 'compact', recorded: 'compact' }, 'fixed'],
  [POLICY, 'compact,delete', { override: 'delete, compact' }, 'adopt'],
  [POLICY, 'compact', { override: 'compact,delete' }, 'operator'],
  ['remote.storage.enable', 'false', { override: 'true', recorded: 'true' }, 'fixed'],
  [RATE, '1/1000', {}, 'change'],
  [RATE, '1/1000', { override: '9/1000' }, 'operator'],
  [RATE, '1/1000', { override: 'none' }, undefined],
  [RATE, '1/1000', { override: 'none', recorded: '9/1000' }, 'operator'],
  [RATE, '1/1000', { recorded: null }, 'change'],
  [RATE, null, { override: '9/1000', recorded: '9/1000' }, 'change'],
  [RATE, null, { override: 'none', recorded: '9/1000' }, undefined]
]

test('each setting has one step, which depends on who has set its value and on what it would delete', () => {
  for (const [name, value, { inherited, override, recorded }, expected] of ROWS) {
    const steps = planDeclaration(
      { settings: { [name]: value } },
      {
        settings: new Map([[name, { value: override ?? inherited ?? null, isOverride: override !== undefined }]]),
        recorded: new Map(recorded === undefined ? [] : [[name, { value: recorded, former: [] }]])
      }
    )
    const found = steps.map((step) => (step.kind === 'blocked' ? step.reason : step.kind))
    assert.deepEqual(found, expected === undefined ? [] : [expected], `${name}=${value} on ${override ?? inherited}`)
  }
})

test('stored declarations are read as written, and malformed ones count as not recorded', () => {
  const read = (text: string) => readRecordedDeclarations(new Map([[RECORDED_DECLARATIONS, text]]))
  const text = '{"settings":{"retention.ms":["-1","604800000"],"odradek.queue.rate":[null]},"deadLetters":true}'
  assert.deepEqual(read(text).settings.get(RETENTION), { value: '-1', former: ['604800000'] })
  assert.equal(formatRecordedDeclarations(read(text)), text)

  for (const malformed of ['{', 'null', '[]', '{"settings":{"a":[],"b":[1],"c":"1"}}'])
    assert.deepEqual(read(malformed), { settings: new Map(), hasDeadLetters: false })
})
