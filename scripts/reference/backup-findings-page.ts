// The reference of the findings of backup and restore, from their table.
import { BACKUP_RULES } from '../../packages/services/backup/src/findings/backup.ts'
import { RESTORE_RULES } from '../../packages/services/backup/src/findings/restore.ts'
import type { Rule } from '../../packages/services/backup/src/findings/rule.ts'

function table(rules: Readonly<Record<string, Rule<never>>>): string {
  const rows = Object.entries(rules).map(
    ([code, { severity, when, override = '' }]) => `| \`${code}\` | ${severity} | ${when} | ${override} |`
  )
  return ['| code | severity | when | resolution |', '|---|---|---|---|', ...rows].join('\n')
}

function codesBySeverity(rules: Readonly<Record<string, Rule<never>>>): string {
  const groups = Map.groupBy(Object.keys(rules), (code) => rules[code].severity)
  return Array.from(groups, ([severity, codes]) => `- **${severity}:** \`${codes.join('`, `')}\``).join('\n')
}

export const backupFindingsPage = (isForSite: boolean): string => `# Backup and restore findings

Everything that [backup and restore](../operate/backup/backup.md) report has a code, and one of four severities.
The message explains the cause, and a refused restore prints the options that resolve it. The site describes each code.

| severity | effect |
|---|---|
| error | The command stops, and exits with code 1. |
| gap | The result would lack data. A restore stops unless you pass \`--partial\`. A backup is partial, and exits with code 1. |
| warning | The command continues, but something needs your attention. |
| note | The command continues. The note describes the result. |

## Restore

${(isForSite ? table : codesBySeverity)(RESTORE_RULES)}

## Backup

${(isForSite ? table : codesBySeverity)(BACKUP_RULES)}
`
