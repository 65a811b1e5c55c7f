import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { findTooOldRelease, isTooOldToMix } from '../src/mixed-releases.ts'

test('only the versions of Odradek before 0.12 are too old', () => {
  const old = ['0.1.0', '0.9.0', '0.10.0', '0.11.0', '0.11.1']
  const others = ['0.12.0', '0.13.0-rc.1', '0.110.0', '1.0.0', '10.1.0', VERSION, '1', 'Apache Kafka', 'unknown', '']
  assert.deepEqual([...old, ...others].filter(isTooOldToMix), old)

  assert.equal(findTooOldRelease({ name: 'odradek', version: '0.10.0' }), '0.10.0')
  assert.equal(findTooOldRelease({ name: 'rskafka', version: '0.6.0' }), undefined)
  assert.equal(findTooOldRelease(undefined), undefined)
})
