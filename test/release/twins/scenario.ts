// A scenario is plain data that does not depend on a release. Most properties are optional, and every step is allowed
// in every state, so a scenario shrinks by deleting parts of it.
import type { ActionName } from './play/actions.ts'
import type { Program } from './programs/all.ts'

export const SECOND = 1000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

/** The number of records that each topic gets after the last step. */
export const LAST_RECORDS = 7

export type Settings = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>
export type Configs = Readonly<Record<string, string | number | undefined>>

export interface TopicPlan {
  readonly partitions?: number
  /** The records that a new topic gets at once. */
  readonly backlog?: number
  readonly recordsPerStep?: number
  readonly keys?: number
  readonly valueBytes?: number
  readonly hasTombstones?: boolean
  readonly isTransactional?: boolean
  /** After the backlog, only one partition gets records. */
  readonly isSkewed?: boolean
  /** The age of the records' timestamps. */
  readonly ageMs?: number
  readonly lacksTimestamps?: boolean
  readonly configs?: Configs
}

export interface Step {
  readonly do: ActionName
  readonly topic?: string
  readonly ms?: number
  readonly broker?: number
  readonly to?: string
  readonly count?: number
  readonly bytesPerSecond?: number
  readonly configs?: Configs
}

/**
 * In the mode `same`, both releases run the same program. In the mode `recommended`, the old release gets the options
 * that its manual recommends, and the new one only those that remain the user's choice.
 */
export const MODES = ['same', 'recommended'] as const
export type Mode = (typeof MODES)[number]

export interface Scenario {
  /** Default: `same`. */
  readonly mode?: Mode
  readonly program: Program
  /** Programs read `a`, or `a` and `b`. Streams applications also have the table `ref`. */
  readonly topics: Readonly<Record<string, TopicPlan>>
  readonly steps: readonly Step[]
  readonly members?: number
  readonly brokers?: number
  readonly brokerSettings?: Configs
  readonly producerSettings?: Settings
  readonly hasOneBootstrapAddress?: boolean
  /** A quota, with which a small backlog takes as long to read as a large one. */
  readonly fetchBytesPerSecond?: number
}

/** Named amounts. An absent one is 0. The start of a name selects its rule in measures.ts. */
export type Outcome = Readonly<Record<string, number | undefined>>

export const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

export const hasStep = ({ steps }: Scenario, ...names: ActionName[]): boolean =>
  steps.some((step) => names.includes(step.do))

/** Whether the topic is compacted at some time. */
export function isCompacted({ topics, steps }: Scenario, topic: string): boolean {
  const changes = steps.filter((step) => (step.topic ?? 'a') === topic)
  return [topics[topic], ...changes].some((each) => String(each?.configs?.['cleanup.policy']).includes('compact'))
}

/** Such a scenario starts with the old release on both sides. */
export const hasUpgrade = (scenario: Scenario): boolean => hasStep(scenario, 'upgradeBrokers', 'upgradeProgram')
