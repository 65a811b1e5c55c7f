// The findings of `odradek restore`.
import type { Rules } from './rule.ts'

export interface RestoreFindings {
  TOPIC_EXISTS: { topic: string }
}

export const RESTORE_RULES: Rules<RestoreFindings> = {
  TOPIC_EXISTS: {
    severity: 'error',
    when: 'A topic to restore already exists.',
    override: '`--skip-existing`',
    message: ({ topic }) => `Topic ${topic} already exists, and a restore never overwrites.`,
    fix: () => ['--skip-existing']
  }
}
