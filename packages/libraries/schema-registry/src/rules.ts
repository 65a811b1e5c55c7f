// Rules (Confluent's data contracts) encrypt, transform or validate a value while a client writes it. Odradek executes
// none, so every writer that takes its schema from the registry calls `refuseWriteRules` before it writes.
import { schemaInvalid } from './errors.ts'
import type { Rule, RuleSet, Schema } from './types.ts'

const OTHER_MODES: readonly unknown[] = ['READ', 'UPGRADE', 'DOWNGRADE', 'UPDOWN']
const OTHER_EXECUTORS: readonly unknown[] = ['GATEWAY', 'SERVER', 'NONE']

/** The rules that Confluent's serializers execute. Only readers execute migration rules. */
export function findWriteRules(ruleSet: RuleSet | undefined): Rule[] {
  return [...(ruleSet?.domainRules ?? []), ...(ruleSet?.encodingRules ?? [])].filter(
    ({ disabled, mode, enableAt }) =>
      disabled !== true && !OTHER_MODES.includes(mode) && !OTHER_EXECUTORS.includes(enableAt ?? ruleSet?.enableAt)
  )
}

/** Throws SCHEMA_INVALID if a writer of the schema would have to execute a rule. */
export function refuseWriteRules({ ruleSet }: Pick<Schema, 'ruleSet'>, subject: string): void {
  const names = findWriteRules(ruleSet).map(({ name, type }) => JSON.stringify(name) + (type ? ` (${type})` : ''))
  if (names.length === 0) return

  const rules = `${names.length === 1 ? 'rule' : 'rules'} ${names.join(', ')}`
  throw schemaInvalid(
    `Cannot write with the schema of ${subject}, because Odradek does not execute its ${rules}. ` +
      'Write with a client that executes rules, or with a version of the schema in which they are disabled'
  )
}
