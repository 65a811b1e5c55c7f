// Plans `odradek apply --last-applied`: it creates what is missing, changes what the files have changed, and records them.
import { scryptSync } from 'node:crypto'
import type { World } from '@odradek/world'
import { type Declarations, type DeclaredUser, requireNoProblems } from '../declarations.ts'
import type { ApplyClients, Change, Step } from '../plan/draft.ts'
import { type Plan, planApply } from '../plan/plan.ts'
import { type Entries, selectAdditions, selectChanges, toEntries } from './changes.ts'
import { readLastApplied, type StoreClients, writeLastApplied } from './store.ts'

interface Options {
  readonly name: string
  readonly isAdditive: boolean
  /** Existing topics were auto-created by clients, so even the first run changes them. */
  readonly isNewCluster: boolean
  readonly allowsLoss?: boolean
  readonly signal: AbortSignal
}

/** Anyone who may read all topics can read the hashes, so each guess costs three passes over 32 MiB. */
const SCRYPT = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 2 ** 20 }

const changeKey = ({ kind, name }: Change): string => `${kind} ${name}`

export async function planSinceLastApplied(
  clients: ApplyClients & StoreClients & { readonly world: World },
  declarations: Declarations,
  options: Options
): Promise<Plan> {
  const { name, isAdditive, isNewCluster, allowsLoss, signal } = options
  const text = '--last-applied supports only topics, users and subjects'
  requireNoProblems([...declarations.queues, ...declarations.connectors].map(({ place }) => ({ place, text })))

  // Read the record second. If a concurrent first run has begun to create a user, its baseline then exists.
  const survey = await planApply(clients, declarations, { onlyMissing: true, allowsLoss })
  if (survey.problems.length > 0) return survey
  const missing = new Set(survey.changes.map(changeKey))
  const stored = await readLastApplied(clients, name, signal)

  const hashes = declarations.users.map(
    (user) =>
      [user.name, hashPassword(clients.world, user, stored?.entries[`user ${user.name}`]?.passwordHash)] as const
  )
  const declared = toEntries(declarations, new Map(hashes))

  // The first run treats existing resources as applied.
  const isPending = (key: string) => missing.has(key) || (isNewCluster && !stored && key.startsWith('topic '))
  const last = Object.fromEntries(Object.entries(stored?.entries ?? declared).filter(([key]) => !isPending(key)))
  const next = isAdditive ? selectAdditions({ last, next: declared, missing }) : { ...last, ...declared }
  const selected = selectChanges(declarations, { last, next, missing })
  const plan = await planApply(clients, selected, { isPartial: true, allowsLoss })

  // The baseline is written first, so that the next run completes a user whose creation was interrupted.
  const generation = stored?.generation ?? 0
  const record = (stage: Step['stage'], increment: number, entries: Entries): Step => ({
    stage,
    run: () => writeLastApplied(clients, options, { generation: generation + increment, entries })
  })
  const steps = [record('schemas', 0, last), ...plan.steps, record('passwords', isAdditive ? 1 : 2, next)]

  const changed = new Set(plan.changes.map(changeKey))
  const differences = survey.differences.filter((each) => !changed.has(changeKey(each)))
  const unavailable = declarations.users.flatMap(({ name, passwordProblem }) =>
    passwordProblem === undefined
      ? []
      : { kind: 'user' as const, name, text: `keeps its password, because the declared one ${passwordProblem}` }
  )
  return { ...plan, steps, differences, notes: [...plan.notes, ...unavailable], unchangedCount: survey.unchangedCount }
}

/** Reuses the salt of the last hash, so that an unchanged or unavailable password keeps its hash. */
function hashPassword(
  { random }: Pick<World, 'random'>,
  { password }: DeclaredUser,
  last: string | undefined
): string | undefined {
  if (password === undefined) return last

  const salt = last?.split(':')[0] ?? random.bytes(16).toString('base64')
  return `${salt}:${scryptSync(password, salt, 16, SCRYPT).toString('base64')}`
}
