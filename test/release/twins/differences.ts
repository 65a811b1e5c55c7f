// Where an outcome is deliberately worse than that of the latest release, or differs from it. An entry for a changed
// default has the old value as its remedy, which is also the upgrade step in the changelog.
import type { Entry } from './entry.ts'
import { isStateful } from './programs/streams.ts'
import { DAY, hasStep, hasTransactions, type Outcome, type Scenario, SECOND } from './scenario.ts'

/** Whether the program leaves the setting to the default on both sides. */
const usesDefault = ({ mode, program }: Scenario, name: string): boolean =>
  mode !== 'recommended' && program.settings?.[name] === undefined

const startsAtOldest = (scenario: Scenario): boolean =>
  scenario.program.kind === 'consumer' && usesDefault(scenario, 'autoOffsetReset')

const hasAmount = (outcome: Outcome, names: RegExp): boolean => Object.keys(outcome).some((name) => names.test(name))

export const DIFFERENCES: readonly Entry[] = [
  {
    reason: 'A group without a valid offset reads the retained records, which takes time and can repeat them.',
    names:
      /^(repeated|ms |bytes|requests|offsets absent|missing committed offsets|result: dead letters|error of program: The handler)/,
    applies: startsAtOldest,
    remedy: { autoOffsetReset: 'latest' },
    example: {
      program: { kind: 'consumer', commit: 'never' },
      topics: { a: { recordsPerStep: 10 } },
      steps: [{ do: 'deploy' }]
    }
  },
  {
    reason: 'A group without a valid offset can meet an old record that ends its program, and then falls behind.',
    names: /^(missing records of|lag in)/,
    applies: (scenario, outcome) => startsAtOldest(scenario) && hasAmount(outcome, /^error of program: The handler/),
    remedy: { autoOffsetReset: 'latest' },
    example: { program: { kind: 'consumer', failure: 'always' }, topics: { a: { backlog: 10 } }, steps: [] }
  },
  {
    reason: 'A consumer reads only committed records, so an open transaction delays its partitions.',
    names: /^(ms |lag in)/,
    applies: (scenario) =>
      scenario.program.kind === 'consumer' && usesDefault(scenario, 'isolationLevel') && hasTransactions(scenario),
    remedy: { isolationLevel: 'read_uncommitted' },
    example: {
      program: { kind: 'consumer', settings: { autoOffsetReset: 'earliest' } },
      topics: { a: { recordsPerStep: 2 } },
      steps: [{ do: 'transact', to: 'commit', ms: 20 * SECOND }]
    }
  },
  {
    reason: 'A sink gets the records behind an open transaction later, so a crash can precede their offset commit.',
    names: /^repeated records/,
    applies: (scenario) =>
      scenario.program.kind === 'sink' &&
      usesDefault(scenario, 'consumer.isolation.level') &&
      hasStep(scenario, 'transact') &&
      hasStep(scenario, 'crashAndRestart'),
    remedy: { 'consumer.isolation.level': 'read_uncommitted' },
    example: {
      program: { kind: 'sink', settings: { 'consumer.session.timeout.ms': '30000' } },
      topics: { a: { partitions: 1, recordsPerStep: 10 } },
      steps: [
        { do: 'transact', to: 'commit', ms: 20 * SECOND },
        { do: 'wait', ms: 16 * SECOND },
        { do: 'crashAndRestart' }
      ]
    }
  },
  {
    reason:
      'A Streams application reads only committed records, so its results lack the aborted ones, and can come later.',
    names: /^(ms |lag in|result: (counts|windows|joins|pairs))/,
    applies: (scenario) =>
      scenario.program.kind === 'streams' && usesDefault(scenario, 'processingGuarantee') && hasTransactions(scenario),
    remedy: { isolationLevel: 'read_uncommitted' },
    example: { program: { kind: 'streams', counts: true }, topics: { a: {} }, steps: [{ do: 'transact' }] }
  },
  {
    reason: 'Records behind an open transaction are not read yet, so they are lost if their topic is deleted.',
    names: /^missing records of/,
    applies: (scenario) =>
      scenario.program.kind === 'streams' &&
      usesDefault(scenario, 'processingGuarantee') &&
      hasStep(scenario, 'transact') &&
      hasStep(scenario, 'recreateTopic'),
    remedy: { isolationLevel: 'read_uncommitted' },
    example: {
      program: { kind: 'streams' },
      topics: { a: { recordsPerStep: 10 } },
      steps: [{ do: 'transact', to: 'crash' }, { do: 'recreateTopic' }]
    }
  },
  {
    reason:
      'A Streams application with a store commits in transactions every second, and its output waits for the commit.',
    names: /^(ms |bytes|requests)/,
    applies: (scenario) =>
      scenario.program.kind === 'streams' &&
      (isStateful(scenario.program) || hasStep(scenario, 'changeTopology', 'changeInputs')) &&
      usesDefault(scenario, 'processingGuarantee'),
    remedy: { processingGuarantee: 'at_least_once' },
    example: {
      program: { kind: 'streams', counts: true },
      topics: { a: { recordsPerStep: 10 } },
      steps: Array.from({ length: 12 }, () => ({ do: 'wait' as const, ms: 2 * SECOND }))
    }
  },
  {
    reason: 'A consumer does not create a deleted topic, so the topic returns with its own settings and records.',
    names: /^(ms |repeated records|result: log start|offsets absent|lag in)/,
    applies: (scenario) =>
      scenario.program.kind === 'consumer' &&
      scenario.brokerSettings?.['auto.create.topics.enable'] === 'true' &&
      hasStep(scenario, 'recreateTopic'),
    remedy: { allowAutoCreateTopics: true },
    example: {
      program: { kind: 'consumer', style: 'assign', settings: { autoOffsetReset: 'earliest' } },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'recreateTopic' }, { do: 'age', ms: 8 * DAY }],
      brokerSettings: { 'auto.create.topics.enable': 'true' }
    }
  },
  {
    reason: 'The kafkajs adapter waits for a running handler when it disconnects, as kafkajs does.',
    names:
      /^(ms of the longest stop|warning of program: (programN is still waiting for the application: handler|The group app waits for another))/,
    applies: (scenario) =>
      scenario.program.kind === 'kafkajs' &&
      (hasStep(scenario, 'blockHandlers') ||
        (scenario.program.forwards === true && hasStep(scenario, 'killBroker', 'restartBroker'))),
    example: {
      program: { kind: 'kafkajs' },
      topics: { a: { recordsPerStep: 2 } },
      steps: [{ do: 'blockHandlers' }, { do: 'deploy' }, { do: 'wait', ms: 120 * SECOND }]
    }
  },
  {
    reason: 'A consumer warns when the log no longer has the offsets from which it resumes.',
    names: /^warning of program: Offsets N to N of ID were deleted before this consumer read them/,
    applies: (_, outcome) => hasAmount(outcome, /^result: log start/),
    example: {
      program: { kind: 'consumer', settings: { autoOffsetReset: 'earliest' } },
      topics: { a: { recordsPerStep: 2 } },
      steps: [{ do: 'stop' }, { do: 'deleteRecords' }]
    }
  }
]
