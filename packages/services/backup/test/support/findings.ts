import assert from 'node:assert/strict'
import type { Finding } from '@odradek/backup'
import { hasReason } from '@odradek/base'

/** For `assert.rejects`: the restore was refused with a finding that has these fields. */
export function blockedBy(expected: Partial<Finding>): (error: unknown) => true {
  return (error) => {
    if (!hasReason(error, 'RESTORE_BLOCKED')) throw error
    assert.partialDeepStrictEqual(error.details.findings, [expected])
    return true
  }
}
