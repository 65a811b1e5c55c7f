// Reports all obstacles of a restore at once, with the options that resolve them.
import { isDeepStrictEqual } from 'node:util'
import { OdradekError } from '@odradek/base'
import { describeFinding, type Finding, findFix, hasSeverity } from '../findings/findings.ts'
import { applyFix, type Fix, parseScopedSetting, type RestoreOptions, toArguments } from './options.ts'

const ROUNDS_MAX = 4
const SHOWN_PER_CODE_MAX = 10

export function findObstacles(findings: readonly Finding[], { isPartial }: RestoreOptions): Finding[] {
  return findings.filter((finding) => hasSeverity(finding, 'error') || (hasSeverity(finding, 'gap') && !isPartial))
}

/** Findings refer to a copy by its new name, which another fix may change. */
function withSavedName(fix: Fix, { newName, topics }: RestoreOptions): Fix {
  if (newName === undefined) return fix
  const configs = Object.entries(fix.configs ?? {}).map(([name, value]) => [
    `${topics?.[0]}:${parseScopedSetting(name).setting}`,
    value
  ])
  return { ...fix, configs: Object.fromEntries(configs), undeletedTopics: fix.undeletedTopics && topics }
}

/** An option can uncover another obstacle, so this replans with the proposed options until no obstacle remains. */
export async function createRefusal(
  first: readonly Finding[],
  options: RestoreOptions,
  plan: (options: RestoreOptions) => Promise<{ findings: readonly Finding[] }>
): Promise<OdradekError> {
  const findings = [...first]
  let remaining = first
  let fix = applyFix({}, {})

  for (let round = 0; round < ROUNDS_MAX; round++) {
    const planned = applyFix(options, fix)
    const fixes = remaining.flatMap((finding) => findFix(finding) ?? [])
    const next = fixes.map((each) => withSavedName(each, planned)).reduce(applyFix, fix)
    if (isDeepStrictEqual(next, fix)) break

    fix = next
    const fixed = applyFix(options, fix)
    remaining = findObstacles((await plan(fixed)).findings, fixed)
    findings.push(...remaining.filter(({ code }) => !findings.some((known) => known.code === code)))
  }

  const lines = [...Map.groupBy(findings, ({ code }) => code)].flatMap(([code, same]) => {
    const shown = same.slice(0, options.isDryRun ? Infinity : SHOWN_PER_CODE_MAX).map(describeFinding)
    if (shown.length < same.length) shown.push(`… and ${same.length - shown.length} more, which --dry-run lists.`)
    return shown.map((text) => `  ${text} [${code}]`)
  })
  const message = ['The restore cannot start, and nothing was written:', ...lines].join('\n')
  const details = {
    findings: findings.map((finding) => ({ ...finding, isGap: hasSeverity(finding, 'gap') })),
    addedArguments: toArguments(fix),
    isResolved: remaining.length === 0
  }
  return findings.some(({ code }) => code === 'DATA_DAMAGED')
    ? new OdradekError('BACKUP_DAMAGED', message, { reason: 'RESTORE_BLOCKED', details })
    : new OdradekError('BACKUP_REFUSED', message, { reason: 'RESTORE_BLOCKED', details })
}
