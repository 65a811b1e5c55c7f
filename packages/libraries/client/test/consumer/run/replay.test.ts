import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planReplay } from '../../../src/failures/replay.ts'

const report = (topic: string, groupId: string) => [`dlq.original.topic=${topic}`, `dlq.group.id=${groupId}`]

/** The result is the kind of step, or the copy's topic and the headers that it keeps. */
const rows: [title: string, headers: string[], result: string][] = [
  ['an ordinary record is skipped', ['trace=1'], 'skip'],
  ['a record without headers is skipped', [], 'skip'],
  ["another group's dead letter is skipped", report('a', 'other'), 'skip'],
  ['a dead letter without a group is skipped', ['dlq.original.topic=a'], 'skip'],
  ['a report without its record is too large', [...report('a', 'g'), 'dlq.report.only=true'], 'tooLarge'],
  ['a copy keeps its own headers', ['trace=1', ...report('a', 'g'), 'dlq.error.stack=x'], 'a.replay trace=1'],
  ['an earlier failure of this group does not count', [...report('a', 'g'), ...report('b', 'other')], 'skip'],
  ['an earlier report is kept', [...report('a', 'x'), ...report('b', 'g')], `b.replay ${report('a', 'x').join(' ')}`]
]

for (const [title, lines, result] of rows) {
  test(title, () => {
    const headers = lines.map((line) => line.split('=')).map(([key, value]) => ({ key, value: Buffer.from(value) }))
    const step = planReplay({ headers, rawKey: null, rawValue: null }, 'g')
    if (step.kind !== 'send') return assert.equal(step.kind, result)

    const kept = step.copy.headers.filter(({ key }) => !key.startsWith('retry.'))
    assert.equal([step.copy.topic, ...kept.map(({ key, value }) => `${key}=${value}`)].join(' '), result)
  })
}
