// Where an outcome is deliberately worse than that of an earlier release, or differs from it.
import type { WrongResult } from '../previous/differences.ts'
import { DAY, hasStep, isCompacted, LAST_RECORDS, MINUTE, type Outcome, RATE_JOBS, type Scenario } from './scenario.ts'
import { EAGER_CLEANING } from './settings.ts'

interface Scope {
  /** The old releases that differ. */
  readonly releases: readonly string[]
  readonly reason: string
  /** The amounts that may differ. */
  readonly names: RegExp
  /** Limits the entry to the scenarios that have its cause. */
  applies(scenario: Scenario, outcomes: { readonly old: Outcome; readonly new: Outcome }, name: string): boolean
  /** Must show the difference with the latest of `releases`. */
  readonly example: Scenario
}

export type Difference = Scope &
  (
    | /** A new or reworded warning. It excuses no other amount. */ { readonly kind: 'message' }
    /** The price of a correction. In the example, the old release must be worse in the amount `corrects`. */
    | (WrongResult & { readonly corrects: string })
  )

function startsAtEnd({ program }: Scenario): boolean {
  if (program.kind === 'kafkajs') return !program.fromBeginning
  const strategy = program.settings?.autoOffsetReset ?? program.settings?.['consumer.auto.offset.reset']
  return strategy === undefined ? program.kind === 'consumer' : /^(latest|by_duration)/.test(String(strategy))
}

/** Whether the program reads the topic at the end of an amount's name when the scenario ends. */
function isFinalInput({ program, steps }: Scenario, name: string): boolean {
  const changeCount = steps.filter((step) => step.do === 'changeInputs').length
  return !name.endsWith(' b') || (program.reads === 'ab') === (changeCount % 2 === 0)
}

function outlastsOffsets({ steps, brokerSettings }: Scenario): boolean {
  const retentionMs = Number(brokerSettings?.['offsets.retention.minutes'] ?? 7 * 1440) * MINUTE
  return steps.reduce((sum, { ms = 0 }) => sum + ms, 5 * MINUTE) >= retentionMs
}

const isCutOff = (scenario: Scenario): boolean =>
  hasStep(scenario, 'suspend', 'disconnect', 'killBroker', 'restartBroker', 'upgradeBrokers', 'freeze')

const sum = (outcome: Outcome, names: RegExp): number =>
  Object.entries(outcome).reduce((total, [name, amount = 0]) => total + (names.test(name) ? amount : 0), 0)

const RELOAD_WARNING = /^warning of program: The brokers removed records of ref before .* built from it is lo/

/** Whether the clocks jump while the program's network is cut. */
function agesWhileDisconnected({ steps }: Scenario): boolean {
  const actions = steps.map((step) => step.do).filter((name) => /^(disconnect|resume|age|freeze)$/.test(name))
  return /disconnect (age|freeze)/.test(actions.join(' '))
}

/** Whether all starts of the play fit into one window of the rate that `limitQueue` sets. */
function staysWithinRate({ program, topics, steps }: Scenario, outcome: Outcome): boolean {
  const jobCount = Object.values(topics).reduce(
    (count, { backlog = 0, recordsPerStep = 0 }) =>
      count + backlog + recordsPerStep * (steps.length + 1) + LAST_RECORDS,
    0
  )
  const startCount = jobCount - sum(outcome, /^result: waiting jobs/) + sum(outcome, /^(repeated|result: scheduled)/)
  return program.failure === undefined && steps.every((step) => step.do !== 'burst') && startCount <= RATE_JOBS
}

export const DIFFERENCES: readonly Difference[] = [
  {
    releases: ['0.10'],
    kind: 'message',
    reason: 'A consumer that starts at the end warns without a range if it cannot know what it skips.',
    names: /^warning of program: The group \S+ may skip records of/,
    applies: startsAtEnd,
    example: {
      program: { kind: 'consumer', commit: 'explicit' },
      topics: { a: { partitions: 2, backlog: 10, recordsPerStep: 2, isSkewed: true } },
      steps: [{ do: 'deploy' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'message',
    reason: 'A commit warns when it omits an offset of a deleted topic.',
    names: /^warning of program: Offset N of ID is not committed, because the topic was deleted/,
    applies: (scenario) => hasStep(scenario, 'recreateTopic'),
    example: {
      program: { kind: 'consumer', style: 'poll', commit: 'explicit', settings: { metadataMaxAgeMs: 500 } },
      topics: { a: { recordsPerStep: 4 } },
      steps: [{ do: 'blockHandlers' }, { do: 'recreateTopic' }, { do: 'resume' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'message',
    reason: 'A consumer warns when it skips the first records of a recreated topic after a rebalance.',
    names: /^warning of program: The group \S+ skips N offsets? of/,
    applies: (scenario) => startsAtEnd(scenario) && hasStep(scenario, 'recreateTopic'),
    example: {
      program: { kind: 'consumer', style: 'poll', commit: 'never', settings: { metadataMaxAgeMs: 500 } },
      topics: { a: { recordsPerStep: 4 } },
      steps: [{ do: 'blockHandlers' }, { do: 'recreateTopic' }, { do: 'resume' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'message',
    reason:
      'A client that is cut off reports it sooner, because it replaces an expired connection instead of using it.',
    names: /^warning of program: No connection to brokerN:N: ETIMEDOUT/,
    applies: agesWhileDisconnected,
    example: {
      program: { kind: 'queue' },
      topics: { a: {}, b: { recordsPerStep: 10 } },
      steps: [{ do: 'disconnect' }, { do: 'age', ms: 8 * DAY }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'message',
    reason: 'A global table warns when a partition that may have missed deletions restarts the load of the others.',
    names: RELOAD_WARNING,
    applies: (scenario) =>
      Reflect.get(scenario.program, 'joins') === 'globalTable' &&
      (scenario.fetchBytesPerSecond !== undefined || isCutOff(scenario)),
    example: {
      program: { kind: 'streams', joins: 'globalTable' },
      topics: {
        a: { partitions: 2 },
        ref: { backlog: 1500, keys: 1000, configs: { 'cleanup.policy': 'compact', ...EAGER_CLEANING } }
      },
      steps: [{ do: 'age', ms: 2 * DAY }],
      fetchBytesPerSecond: 1000
    }
  },
  {
    releases: ['0.10'],
    kind: 'false-outcome',
    reason: 'The offsets of an input that a running Streams application has dropped expire, and so does their lag.',
    names: /^offsets absent in b/,
    applies: (scenario, _, name) =>
      scenario.program.kind === 'streams' && outlastsOffsets(scenario) && !isFinalInput(scenario, name),
    corrects: 'lag in b',
    example: {
      program: { kind: 'streams', reads: 'ab', counts: true },
      topics: { a: { backlog: 10 }, b: { backlog: 10 } },
      steps: [{ do: 'changeInputs' }, { do: 'age', ms: 8 * DAY }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'false-outcome',
    reason:
      'With max.compaction.lag.ms, a quiet partition is rolled and compacted, so retention and gaps can come sooner.',
    names:
      /^(result: (log start|counts|windows|joins|pairs)|rebuilds of ref|restored records|missing (records|history))/,
    applies(scenario, { old, new: outcome }, name) {
      const hasDeadline = (topic: string) =>
        scenario.topics[topic]?.configs?.['max.compaction.lag.ms'] !== undefined && isCompacted(scenario, topic)
      const isHigher = (amount: string) => (outcome[amount] ?? 0) > (old[amount] ?? 0)
      if (hasDeadline('ref') && isHigher('rebuilds of ref') && isCutOff(scenario)) return true
      // A task that resumes late joins its input with a table that has lost its old values and tombstones.
      const resumesLate = hasStep(scenario, 'resume', 'start') && hasStep(scenario, 'age', 'freeze')
      const joinsTable = Reflect.get(scenario.program, 'joins') === 'table'
      if (name === 'result: joins' && joinsTable && hasDeadline('ref') && resumesLate) return true

      const inputs = ['a', 'b'].filter(hasDeadline)
      if (name.startsWith('result')) return inputs.length > 0 || (name.endsWith(' ref') && hasDeadline('ref'))
      return name.startsWith('missing') && inputs.some((topic) => isHigher(`result: log start of ${topic}`))
    },
    corrects: 'retained old values of a',
    example: {
      program: { kind: 'streams', counts: true },
      topics: { a: { backlog: 200, configs: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': MINUTE } } },
      steps: [{ do: 'age', ms: 2 * DAY }, { do: 'stop' }, { do: 'resetOffsets' }, { do: 'start' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'lost-data',
    reason: 'A poll in the body of a loop does not commit the record in progress, so a failure repeats it.',
    names: /^(lag in|offsets absent|repeated records|missing (records|history) of|error of program: The handler|ms )/,
    applies: ({ program }) =>
      program.kind === 'consumer' &&
      program.style === 'stream' &&
      program.whileWorking === 'poll' &&
      program.commit === undefined &&
      program.failure !== undefined,
    corrects: 'missing records below a committed offset',
    example: {
      program: {
        kind: 'consumer',
        style: 'stream',
        failure: 'always',
        whileWorking: 'poll',
        settings: { maxPollRecords: 1 }
      },
      topics: { a: { recordsPerStep: 2 } },
      steps: [{ do: 'burst' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'false-outcome',
    reason: 'A loop that pauses and polls handles its records instead of throwing, so it can repeat and delay them.',
    names: /^(repeated records|ms )/,
    applies: ({ program }, { old, new: outcome }) =>
      program.kind === 'consumer' &&
      program.style === 'stream' &&
      program.whileWorking === 'poll' &&
      sum(outcome, /^error of program: ILLEGAL_STATE/) === 0 &&
      sum(old, /^error of program: ILLEGAL_STATE/) > 0,
    corrects: 'error of program: ILLEGAL_STATE',
    example: {
      program: {
        kind: 'consumer',
        style: 'stream',
        whileWorking: 'poll',
        acksManually: true,
        commit: 'never',
        settings: { autoOffsetReset: 'earliest' }
      },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'deploy' }]
    }
  },
  {
    releases: ['0.10'],
    kind: 'false-outcome',
    reason: 'A new leader runs the jobs that the rate allows, instead of holding them as if the rate were used up.',
    names: /^result: waiting jobs/,
    applies: (scenario, { old, new: outcome }, name) =>
      scenario.steps.some((step) => step.do === 'limitQueue' && step.ms === DAY) &&
      hasStep(scenario, 'killBroker', 'restartBroker', 'reassign') &&
      !hasStep(scenario, 'pauseQueue') &&
      (outcome[name] ?? 0) < (old[name] ?? 0) &&
      staysWithinRate(scenario, outcome),
    corrects: 'missing records of a',
    example: {
      program: { kind: 'queue' },
      topics: { a: {}, b: {} },
      steps: [{ do: 'limitQueue', ms: DAY }, { do: 'killBroker' }]
    }
  }
]
