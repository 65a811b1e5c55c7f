import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planBackup } from '../src/backup/plan.ts'
import { Catalog } from '../src/catalog/catalog.ts'
import { ONLY_ORDERS, type Sketch, sketchCatalog, UNREADABLE } from './support/manifests.ts'

const RECOVERED = { metadataSince: 2 }
const ROLLED_BACK = { metadataSince: 2, continuesSince: undefined }
const WITHOUT_LOGS = { topics: { orders: {} } }
const withLogs = (logs: NonNullable<Sketch['topics']>[string]): Sketch => ({ topics: { orders: {}, logs } })
const TRIMMED = withLogs({ startOffset: 10, provenSince: 2 })

/** The last sketch is the new backup. The last column has the backups that it holds for the topic `logs`. */
const CASES: [string, Sketch[], number[]][] = [
  ['a deleted topic is not lost', [{}, WITHOUT_LOGS], []],
  ['a diverged log is lost', [{}, {}, withLogs({ provenSince: 3, divergedAt: 3 })], [2]],
  ['a trimmed log is not lost in a recovery', [{}, { ...TRIMMED, ...RECOVERED }], []],
  ['a trimmed log may be lost in a rollback', [{}, { ...TRIMMED, ...ROLLED_BACK }], [1]],
  ['an empty copy has nothing to lose', [withLogs({ startOffset: 10 }), { ...TRIMMED, ...ROLLED_BACK }], []],
  ['an unproven log may be lost in a recovery', [{}, { ...withLogs({ provenSince: 2 }), ...RECOVERED }], [1]],
  ['an unreadable log may be lost in a recovery', [{}, { ...withLogs(UNREADABLE), ...RECOVERED }], [1]],
  ['a missing topic may be lost in a recovery', [{}, { ...WITHOUT_LOGS, ...RECOVERED }], [1]],
  ['a topic that is deleted while unreadable is lost', [{}, withLogs(UNREADABLE), WITHOUT_LOGS], [1]],
  [
    'a topic that was deleted before a recovery is not lost',
    [{}, WITHOUT_LOGS, { ...WITHOUT_LOGS, metadataSince: 3 }],
    []
  ],
  ['an omitted topic is not judged', [{}, { ...ONLY_ORDERS, ...ROLLED_BACK }], []],
  ['an omitted topic is judged by a later backup', [{}, ONLY_ORDERS, { ...WITHOUT_LOGS, ...ROLLED_BACK }], [1]],
  ['a released loss is not held again', [{ state: { lostTopics: ['logs'] } }, { ...WITHOUT_LOGS, ...RECOVERED }], []]
]

for (const [title, sketches, expected] of CASES) {
  test(title, () => {
    const { backups } = sketchCatalog(sketches)
    const { manifest } = backups[backups.length - 1]
    const { holds } = planBackup(new Catalog(backups.slice(0, -1)), { manifest, outcomes: [], queueTopics: [] })
    assert.deepEqual(
      holds.map(({ backup, topics }) => [backup.number, topics]),
      expected.map((number) => [number, ['logs']])
    )
  })
}

test('records that were deleted between backups are reported, unless they are finished jobs', () => {
  const [{ manifest }] = sketchCatalog([{}]).backups
  const topics = ['mail.jobs', 'mail.jobs.set-aside', '__share_group_state', 'print.jobs']
  const outcomes = topics.map((topic) => ({ topic, missedOffsets: 3, divergedPartitions: [], repairedPartitions: [] }))
  const { findings } = planBackup(new Catalog([]), { manifest, outcomes, queueTopics: ['mail.jobs'] })
  assert.deepEqual(findings, [{ code: 'SOURCE_EXPIRED', topic: 'print.jobs', missedOffsets: 3 }])
})
