// Turns a seed into a scenario. A seed chooses at most one action of each family, and uses those few in several orders,
// so a particular combination of three actions is far more likely than with independent steps.
import { Dice } from './dice.ts'
import { ACTIONS, type Action, type ActionName, type Family } from './play/actions.ts'
import { PROGRAMS, type Program, type ProgramKind } from './programs/all.ts'
import { DAY, range, type Scenario, type Step } from './scenario.ts'
import { BROKER_SETTINGS, chooseTopic, PRODUCER_SETTINGS } from './settings.ts'

const FAMILY_CHANCES: Readonly<Record<Family, number>> = {
  interruption: 0.6,
  time: 0.6,
  deployment: 0.5,
  topic: 0.55,
  cluster: 0.5,
  administration: 0.25,
  upgrade: 0.1
}

const ALL_ACTIONS = Object.entries(ACTIONS) as [ActionName, Action][]
const ALL_PROGRAMS = Object.entries(PROGRAMS) as [ProgramKind, { weight: number }][]

/** Leaves out what the old release lacks. Everything else is the same for every release. */
export function generateScenario(seed: number, oldVersion: string): Scenario {
  // With separate dice, a new choice in one part does not change the other parts of a seed.
  const roll = (part: string) => new Dice(`${seed}/${part}`)
  const isSupported = (since = '0') => oldVersion.localeCompare(since, 'en', { numeric: true }) >= 0
  const kind = roll('kind').weighted(ALL_PROGRAMS)
  // Each side runs in its own release's simulator, and older ones cannot block a process.
  const program = { ...chooseProgram(roll('program'), kind), ...(!isSupported('0.10') && { blockingMs: undefined }) }
  const names = program.kind === 'streams' && program.joins !== undefined ? ['a', 'b', 'ref'] : ['a', 'b']
  const topics = names.map((name) => [name, chooseTopic(roll(name), { isTable: name === 'ref' })] as const)
  const isCompacting = topics.some(([, { configs }]) => String(configs?.['cleanup.policy']).includes('compact'))
  const hasBacklog = topics.some(([, { backlog = 0 }]) => backlog > 1000)
  const steps = chooseSteps(roll('steps'), kind)

  const dice = roll('cluster')
  const scenario: Scenario = {
    program,
    topics: Object.fromEntries(topics),
    steps: steps.filter((step) => isSupported(ACTIONS[step.do].since) && names.includes(step.topic ?? 'a')),
    members: dice.maybe(0.25, 2),
    brokers: dice.maybe(steps.some((step) => step.do === 'reassign') ? 1 : 0.08, 3),
    brokerSettings: {
      ...dice.some(0.1, BROKER_SETTINGS),
      ...dice.some(isCompacting ? 0.8 : 0.1, { 'log.cleaner.backoff.ms': [1000] })
    },
    producerSettings: dice.some(0.12, PRODUCER_SETTINGS),
    hasOneBootstrapAddress: dice.maybe(0.4, true),
    fetchBytesPerSecond: dice.maybe(hasBacklog ? (names.includes('ref') ? 0.5 : 0.1) : 0, 1000, 1000, 3000)
  }
  return JSON.parse(JSON.stringify(avoidRetentionRace(scenario)))
}

/** What a slow reader gets before retention deletes it depends on the timing of its fetches, which may change. */
function avoidRetentionRace(scenario: Scenario): Scenario {
  const isSlow = scenario.fetchBytesPerSecond !== undefined || (scenario.program.blockingMs ?? 0) > 1
  const topics = Object.entries(scenario.topics).map(([name, topic]) => {
    const configs = { ...topic.configs, 'retention.ms': -1, 'retention.bytes': undefined }
    return [name, isSlow && (topic.backlog ?? 0) > 1000 ? { ...topic, configs } : topic]
  })
  return { ...scenario, topics: Object.fromEntries(topics) }
}

function chooseProgram(dice: Dice, kind: ProgramKind): Program {
  return {
    kind,
    reads: dice.pick('a', 'ab', 'ab'),
    ...dice.maybe(0.45, { workMs: 5 }, { workMs: 100 }, { workMs: 1000 }, { blockingMs: 1 }, { blockingMs: 40 }),
    ...PROGRAMS[kind].choose(dice)
  } as Program
}

function chooseSteps(dice: Dice, kind: ProgramKind): Step[] {
  const chosen = Object.entries(FAMILY_CHANCES).flatMap(([family, chance]) => {
    const candidates = ALL_ACTIONS.filter(([, each]) => each.family === family && (each.kinds?.includes(kind) ?? true))
    return candidates.length === 0 ? [] : (dice.maybe(chance, dice.weighted(candidates)) ?? [])
  })
  const toStep = (name: ActionName): Step => ({ do: name, ...ACTIONS[name].choose?.(dice, kind) })

  const rounds = range(dice.pick(1, 1, 2)).flatMap(() => arrangeRound(dice, chosen))
  // Much of what a program has stored has no effect until it restarts.
  const restart = dice.maybe(0.5, 'crashAndRestart', 'crashAndRestart', 'crashAndRestart', 'deploy') ?? []
  const steps = rounds.concat(restart).map(toStep)
  // Some background work, such as scrubbing, runs only once in days.
  return steps.concat(dice.maybe(0.15, { do: 'freeze', ms: 8 * DAY }) ?? [])
}

function arrangeRound(dice: Dice, chosen: readonly ActionName[]): ActionName[] {
  const isIn = (family: Family) => (name: ActionName) => ACTIONS[name].family === family
  const interruption = chosen.find(isIn('interruption'))
  const names = dice.shuffle(chosen.filter((name) => name !== interruption))
  // Expiry, renewal and cleanup react to a change only after some time.
  const time = chosen.find(isIn('time'))
  if (time !== undefined && names.at(-1) !== time && dice.maybe(0.5, true)) names.push(time)
  if (interruption === undefined) return names

  const during = names.splice(0, dice.pick(1, 2, names.length, names.length, names.length))
  return [interruption, ...during, ACTIONS[interruption].endsWith ?? 'resume', ...names]
}
