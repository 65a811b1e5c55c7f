import assert from 'node:assert/strict'
import { iterateBatches } from '@odradek/protocol'
import { DroppedKeys } from '../../../src/damage/repair/dropped-keys.ts'
import { COMPACT, encode, replicaTest } from '../replica.ts'

for (const { what, own, copy, isHole, start = 0, damaged = [] } of [
  { what: 'a committed value before an abort of its producer', own: 'x!y~a|', copy: '_!y~a', isHole: true },
  { what: 'an aborted value before a commit of its producer', own: 'x~y!a|', copy: '_~y!a', isHole: false },
  { what: 'values below the start', own: 'abc|', copy: '__c', start: 2, isHole: false },
  { what: 'the value at the start', own: '(ab)c|', copy: '__c', start: 1, isHole: true },
  { what: 'the last sealed value', own: 'ab|c', copy: 'a', isHole: true },
  { what: 'an active value', own: 'ab|cd', copy: 'ab_d', isHole: false },
  { what: 'two values before two possible tombstones', own: 'abcde|', copy: '____e', damaged: [2, 3], isHole: false },
  { what: 'two values around two possible tombstones', own: 'abcdef|', copy: '___d_f', damaged: [1, 2], isHole: true }
])
  replicaTest(
    `a copy that lacks ${what} ${isHole ? 'has a hole' : 'may be compacted'}`,
    own,
    async (replica) => {
      replica.log.advanceLogStartOffset(start)
      for (const offset of damaged) replica.flip(offset)
      await replica.inspect()
      const keys = new DroppedKeys(replica.log, { isStrict: false })
      for (const batch of iterateBatches(Buffer.concat(encode(copy)))) await keys.pass(batch)
      assert.equal(await keys.showHole([]), isHole)
    },
    COMPACT
  )
