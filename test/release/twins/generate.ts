// Turns a seed into a scenario. A seed chooses at most one action of each family, and uses those few in several orders,
// so a particular combination of three actions is far more likely than with independent steps.
import { Dice } from './dice.ts'
import { ACTIONS, type Action, type ActionName, type Family } from './play/actions.ts'
import { PROGRAMS, type Program, type ProgramKind } from './programs/all.ts'
import { DAY, hasStep, MINUTE, type Mode, range, type Scenario, type Step } from './scenario.ts'
import { BROKER_SETTINGS, chooseTopic, OFFSET_RETENTIONS_MINUTES, PRODUCER_SETTINGS } from './settings.ts'

const FAMILY_CHANCES: Readonly<Record<Family, number>> = {
  interruption: 0.6,
  time: 0.6,
  deployment: 0.5,
  topic: 0.55,
  transaction: 0.2,
  cluster: 0.4,
  congestion: 0.2,
  administration: 0.25,
  upgrade: 0.1
}

const ALL_ACTIONS = Object.entries(ACTIONS) as [ActionName, Action][]
const ALL_PROGRAMS = Object.entries(PROGRAMS) as [ProgramKind, { weight: number }][]

/** The manual recommends no option for the other programs. */
const RECOMMENDED_KINDS: readonly ProgramKind[] = ['consumer', 'kafkajs', 'queue', 'streams']

export function generateScenario(seed: number, mode: Mode): Scenario {
  // With separate dice, a new choice in one part does not change the other parts of a seed.
  const roll = (part: string) => new Dice(`${mode}/${seed}/${part}`)
  const kind = roll('kind').weighted(
    ALL_PROGRAMS.filter(([name]) => mode === 'same' || RECOMMENDED_KINDS.includes(name))
  )
  const program = chooseProgram(roll('program'), kind)
  const names = program.kind === 'streams' && program.joins !== undefined ? ['a', 'b', 'ref'] : ['a', 'b']
  const topics = names.map((name) => [name, chooseTopic(roll(name), { isTable: name === 'ref' })] as const)
  const isCompacting = topics.some(([, { configs }]) => String(configs?.['cleanup.policy']).includes('compact'))
  const hasBacklog = topics.some(([, { backlog = 0 }]) => backlog > 1000)
  const retentionMinutes = roll('offsets').maybe(0.25, ...OFFSET_RETENTIONS_MINUTES)
  const chances = { ...FAMILY_CHANCES, ...(retentionMinutes !== undefined && { time: 1 }) }
  const steps = scaleAges(roll('ages'), chooseSteps(roll('steps'), kind, chances), retentionMinutes)
  // A program's share of a busy process shows only when it has much to do.
  const load: Step | Step[] =
    roll('load').maybe(program.otherWork === undefined ? 0 : 0.6, { do: 'burst', count: 1500 }) ?? []

  const dice = roll('cluster')
  const scenario: Scenario = {
    mode,
    program,
    topics: Object.fromEntries(topics),
    steps: [load, ...steps].flat().filter((step) => names.includes(step.topic ?? 'a')),
    members: dice.maybe(0.25, 2),
    brokers: dice.maybe(steps.some((step) => step.do === 'reassign') ? 1 : 0.08, 3),
    brokerSettings: {
      'offsets.retention.minutes': retentionMinutes,
      ...dice.some(0.1, BROKER_SETTINGS),
      ...dice.some(isCompacting ? 0.8 : 0.1, { 'log.cleaner.backoff.ms': [1000] })
    },
    producerSettings: dice.some(0.12, PRODUCER_SETTINGS),
    hasOneBootstrapAddress: dice.maybe(0.4, true),
    fetchBytesPerSecond: dice.maybe(hasBacklog ? (names.includes('ref') ? 0.5 : 0.1) : 0, 1000, 1000, 3000)
  }
  return JSON.parse(JSON.stringify(avoidBacklogRace(avoidFailureRace(avoidRetentionRace(scenario)))))
}

/** A jump of days would hide what happens around the end of a short retention, so most jumps get its scale. */
function scaleAges(dice: Dice, steps: readonly Step[], retentionMinutes: number | undefined): readonly Step[] {
  if (retentionMinutes === undefined) return steps
  const chooseMs = () => dice.maybe(0.8, ...[0.9, 3, 3, 5].map((factor) => factor * retentionMinutes * MINUTE))
  return steps.map((step) => (step.do === 'age' ? { ...step, ms: chooseMs() ?? step.ms } : step))
}

/** What a slow reader gets before retention deletes it depends on the timing of its fetches, which may change. */
function avoidRetentionRace(scenario: Scenario): Scenario {
  const { blockingMs = 0, otherWork } = scenario.program
  const isThrottled = scenario.fetchBytesPerSecond !== undefined || hasStep(scenario, 'setQuota', 'slowDownLinks')
  const hasLoad = scenario.steps.some(({ count = 0 }) => count > 1000)
  const isSlow = isThrottled || blockingMs > 1 || otherWork !== undefined
  const topics = Object.entries(scenario.topics).map(([name, topic]) => {
    const configs = { ...topic.configs, 'retention.ms': -1, 'retention.bytes': undefined }
    return [name, isSlow && (hasLoad || (topic.backlog ?? 0) > 1000) ? { ...topic, configs } : topic]
  })
  return { ...scenario, topics: Object.fromEntries(topics) }
}

/** Streams stops at a record without a timestamp. How far it gets in its other input until then is a matter of timing. */
function avoidFailureRace(scenario: Scenario): Scenario {
  if (scenario.program.kind !== 'streams') return scenario
  const { lacksTimestamps } = scenario.topics.a
  const topics = Object.entries(scenario.topics).map(([name, topic]) => [name, { ...topic, lacksTimestamps }])
  return { ...scenario, topics: Object.fromEntries(topics) }
}

/** The results of Streams must be equal, so a busy application finishes its backlog before a step takes it away. */
function avoidBacklogRace(scenario: Scenario): Scenario {
  const { program, topics, steps } = scenario
  const isBusy = program.kind === 'streams' && ((program.blockingMs ?? 0) > 1 || program.otherWork !== undefined)
  if (!isBusy || !hasStep(scenario, 'deleteRecords', 'recreateTopic', 'changeInputs', 'changeTopology')) return scenario

  const loadEnd = steps.findIndex(({ count = 0 }) => count > 1000) + 1
  const hasBacklog = loadEnd > 0 || [topics.a, topics.b].some(({ backlog = 0 }) => backlog > 1000)
  return hasBacklog ? { ...scenario, steps: steps.toSpliced(loadEnd, 0, { do: 'wait', ms: 3 * MINUTE }) } : scenario
}

function chooseProgram(dice: Dice, kind: ProgramKind): Program {
  return {
    kind,
    reads: dice.pick('a', 'ab', 'ab'),
    ...dice.maybe(0.45, { workMs: 5 }, { workMs: 100 }, { workMs: 1000 }, { blockingMs: 1 }, { blockingMs: 40 }),
    // A program competes for its process only if it computes too.
    ...dice.maybe(0.15, {
      otherWork: { in: dice.pick('timer', 'timer', 'consumer'), stepMs: dice.pick(40, 300) },
      workMs: dice.maybe(0.2, 5),
      blockingMs: dice.pick(1, 1, 5)
    }),
    ...PROGRAMS[kind].choose(dice)
  } as Program
}

function chooseSteps(dice: Dice, kind: ProgramKind, chances: typeof FAMILY_CHANCES): Step[] {
  const chosen = Object.entries(chances).flatMap(([family, chance]) => {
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
