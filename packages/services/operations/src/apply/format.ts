// Formats a plan: + creates, ~ changes, - deletes, and ! marks a change that needs consent.
import { counted } from '@odradek/base'
import { formatPlace, formatProblem } from './declarations.ts'
import type { Change } from './plan/draft.ts'
import type { Plan } from './plan/plan.ts'

const MARKS = { create: '+', change: '~', delete: '-' }

export function formatChange({ action, kind, name, details, losses }: Change): string {
  const lines = [...details.map((detail) => `    ${detail}`), ...losses.map((loss) => `  ! ${loss}`)]
  return [`${MARKS[action]} ${kind} ${name}`, ...lines].join('\n')
}

/** Omits the problems, which `formatProblems` lists. */
export function formatPlan(plan: Plan, { address }: { readonly address?: string } = {}): string {
  const { clusterId, changes, differences, notes, faults, skipped } = plan

  // Many users have the same note about their password.
  const remarks = Array.from(Map.groupBy(notes, ({ kind, text }) => `${kind} ${text}`).values(), (same) => {
    const [{ kind, text }] = same
    return `  ${kind} ${same.map(({ name }) => name).join(', ')}: ${text}`
  })

  const paragraphs = [
    [`Cluster ${clusterId ?? 'without an id'}${address === undefined ? '' : ` at ${address}`}`],
    changes.map(formatChange),
    titled('Different, but left unchanged:', differences.map(formatChange)),
    titled(
      'Failed, until it is restarted or its settings change:',
      faults.map((fault) => `  ${formatProblem(fault)}`)
    ),
    titled('Notes:', remarks),
    titled(
      'Skipped:',
      skipped.map(({ place, text }) => `  ${formatPlace(place)}: ${text}`)
    ),
    [summarize(plan)]
  ]
  return `${paragraphs.flatMap((lines) => (lines.length === 0 ? [] : lines.join('\n'))).join('\n\n')}\n`
}

const titled = (title: string, lines: readonly string[]): string[] => (lines.length === 0 ? [] : [title, ...lines])

function summarize({ changes, differences, problems, faults, unchangedCount, passwordCount }: Plan): string {
  const counts = Object.keys(MARKS).flatMap((action) => {
    const count = changes.filter((change) => change.action === action).length
    return count === 0 ? [] : `${count} to ${action}`
  })
  if (passwordCount > 0) counts.push(`${counted(passwordCount, 'password')} to set`)
  if (differences.length > 0) counts.push(`${differences.length} different`)
  if (faults.length > 0) counts.push(`${faults.length} failed`)

  // A resource with a problem may not have been compared.
  if (problems.length > 0) return `${[...counts, counted(problems.length, 'problem')].join(', ')}.`
  if (counts.length === 0) return `No changes: ${unchangedCount} as declared.`
  return `${counts.join(', ')}${unchangedCount === 0 ? '' : `, ${unchangedCount} as declared`}.`
}
