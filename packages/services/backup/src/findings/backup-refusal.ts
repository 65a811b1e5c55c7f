import { OdradekError } from '@odradek/base'
import { describeFinding, type Finding } from './findings.ts'

/** The error for a finding that stops `odradek backup`. */
export function backupRefusal(finding: Finding, cause?: unknown): OdradekError {
  const details = { findings: [finding] }
  return new OdradekError('BACKUP_REFUSED', describeFinding(finding), { reason: 'BACKUP_BLOCKED', details, cause })
}
