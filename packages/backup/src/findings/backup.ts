// The findings of `odradek backup`.
import type { Rules } from './rule.ts'

export type BackupFindings = Record<never, never>

export const BACKUP_RULES: Rules<BackupFindings> = {}
