// A finding is a code plus data. Planners return findings, and only this table turns them into severities and messages.
// docs/reference/backup-findings.md is generated from it.
import type { Fix } from '../restore/options.ts'
import { BACKUP_RULES, type BackupFindings } from './backup.ts'
import { RESTORE_RULES, type RestoreFindings } from './restore.ts'
import type { Rules, Severity } from './rule.ts'

interface Data extends BackupFindings, RestoreFindings {}

export type Finding<Code extends keyof Data = keyof Data> = {
  [Each in Code]: { readonly code: Each } & Data[Each]
}[Code]

const RULES: Rules<Data> = { ...BACKUP_RULES, ...RESTORE_RULES }

export function hasSeverity({ code }: Finding, severity: Severity): boolean {
  return RULES[code].severity === severity
}

export function describeFinding<Code extends keyof Data>(finding: Finding<Code>): string {
  return RULES[finding.code].message(finding)
}

/** The options that resolve the finding, so that it no longer stops the command. */
export function findFix<Code extends keyof Data>(finding: Finding<Code>): Fix | undefined {
  return RULES[finding.code].fix?.(finding)
}
