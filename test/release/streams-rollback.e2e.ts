// A Streams application is rolled from 0.12 to the current sources and back. See docs/internals/streams.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasCommit, installCommit } from './previous/checkout.ts'
import { ROOT } from './releases.ts'
import { rollPunctuator } from './upgrade/streams-held-records.ts'
import { rollBack } from './upgrade/streams-rollback.ts'

const RELEASE_0_12 = '0e33fc2c'
const skip = !hasCommit(RELEASE_0_12) && 'the git history lacks release 0.12'

for (const isRepartitioned of [true, false]) {
  const title = `rolling upgrades and rollbacks lose no window and reopen none, ${isRepartitioned ? 'with' : 'without'} a repartition`
  test(title, { skip }, async () => {
    const wrong = await rollBack({ older: installCommit(RELEASE_0_12), newer: ROOT, seed: 1, isRepartitioned })
    assert.deepEqual(wrong, { closed: [], suppressed: [], updated: [] })
  })
}

const PUNCTUATOR_ROLLS = [
  { groupProtocol: 'classic', isStatic: false, rollsBack: true },
  { groupProtocol: 'classic', isStatic: true, rollsBack: false },
  { groupProtocol: 'streams', isStatic: false, rollsBack: false }
] as const

for (const roll of PUNCTUATOR_ROLLS) {
  const members = `${roll.isStatic ? 'static ' : ''}members of a ${roll.groupProtocol} group`
  const title = `${members} repeat no record of a punctuator in an upgrade${roll.rollsBack ? ' or a rollback' : ''}`
  test(title, { skip }, () => rollPunctuator({ older: installCommit(RELEASE_0_12), newer: ROOT, ...roll }))
}
