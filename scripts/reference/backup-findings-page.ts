// The reference of the findings of backup and restore, from their table.
import { BACKUP_RULES } from '../../packages/backup/src/findings/backup.ts'
import { RESTORE_RULES } from '../../packages/backup/src/findings/restore.ts'
import type { Rule } from '../../packages/backup/src/findings/rule.ts'

function table(rules: Readonly<Record<string, Rule<never>>>): string {
  const rows = Object.entries(rules).map(
    ([code, { severity, when, override = '' }]) => `| \`${code}\` | ${severity} | ${when} | ${override} |`
  )
  return ['| code | severity | when | resolution |', '|---|---|---|---|', ...rows].join('\n')
}

export const backupFindingsPage = (): string => `# Backup and restore findings

Everything that [backup and restore](../guides/backup.md) report has one of four severities.

| severity | effect |
|---|---|
| error | The command stops, and exits with code 1. |
| gap | The result would lack data. A restore stops unless you pass \`--partial\`. A backup is partial, and exits with code 1. |
| warning | The command continues, but something needs your attention. |
| note | The command continues. The note describes the result. |

## Restore

${table(RESTORE_RULES)}

## Backup

${table(BACKUP_RULES)}
`
