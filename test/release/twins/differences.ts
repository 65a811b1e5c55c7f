// Where an outcome is deliberately worse than that of the latest release, or differs from it. An entry for a changed
// default has the old value as its remedy, which is also the upgrade step in the changelog.
import type { Entry } from './entry.ts'
import { generateScenario } from './generate.ts'
import { BACKLOG_MS } from './play/other-work.ts'
import { isStateful } from './programs/streams.ts'
import { DAY, hasStep, type Outcome, type Scenario, SECOND } from './scenario.ts'
import { EAGER_CLEANING } from './settings.ts'

/** Whether the program leaves the setting to the default on both sides. */
const usesDefault = ({ mode, program }: Scenario, name: string): boolean =>
  mode !== 'recommended' && program.settings?.[name] === undefined

const hasTransactions = (scenario: Scenario): boolean =>
  hasStep(scenario, 'transact') || Object.values(scenario.topics).some(({ isTransactional }) => isTransactional)

const startsAtOldest = (scenario: Scenario): boolean =>
  scenario.program.kind === 'consumer' && usesDefault(scenario, 'autoOffsetReset')

const hasAmount = (outcome: Outcome, names: RegExp): boolean => Object.keys(outcome).some((name) => names.test(name))

/** Whether the result counts each record that the application has copied to its output exactly once. */
const isExact = (outcome: Outcome, name: string): boolean => outcome[name] === outcome['observed outputs']

const becomesExactlyOnce = (scenario: Scenario): boolean =>
  scenario.program.kind === 'streams' &&
  (isStateful(scenario.program) || hasStep(scenario, 'changeTopology', 'changeInputs')) &&
  usesDefault(scenario, 'processingGuarantee')

const hasWatermark = ({ program, steps }: Scenario): boolean =>
  program.kind === 'streams' &&
  program.repartitions === true &&
  (program.windows === true || steps.some(({ to }) => to === 'windows'))

const sharesBusyProcess = ({ program }: Scenario): boolean =>
  program.kind === 'consumer' && program.otherWork?.in === 'consumer' && program.blockingMs !== undefined

const missesFewer = (outcome: Outcome, old: Outcome): boolean =>
  (outcome['missing records of a'] ?? 0) < (old['missing records of a'] ?? 0)

/** Such records are older than a state, which may therefore contain them. */
const refillsWithOldRecords = ({ steps, topics }: Scenario): boolean =>
  steps.some((step) => step.do === 'recreateTopic' && topics[step.topic ?? 'a']?.ageMs !== undefined)

/** The supervisor's longest delay, and a startup. */
const RESTART_MS = 70 * SECOND
const waitsOnlyForRestarts = (outcome: Outcome, old: Outcome): boolean =>
  Object.entries(outcome).every(
    ([name, ms = 0]) =>
      !name.startsWith('ms ') || ms <= (old[name] ?? 0) + (outcome['observed refusals'] ?? 0) * RESTART_MS
  )

const EAGER_TABLE = { ...EAGER_CLEANING, 'cleanup.policy': 'compact' }
const LONGEST_DELIVERY = 'ms of the longest delivery'
const MISSING_INPUT = 'error of program: UNKNOWN_TOPIC_OR_PARTITION'
const DELETED_INPUT = /^warning of program: Offsets N to N of ID were deleted before this consumer read them/
const LATE_RECORD = /^warning of program: ID skips .* its window/
const DEFERRED_REBUILD = /^warning of program: The brokers removed records of ref before they were read/

export const DIFFERENCES: readonly Entry[] = [
  {
    reason: 'A group without a valid offset reads the retained records, which takes time and can repeat them.',
    names:
      /^(repeated|ms |bytes|requests|offsets absent|missing committed offsets|result: dead letters|error of (program: The handler|deleteOffsets: GROUP_SUBSCRIBED))/,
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
    reason: 'A group with latest that stops behind an open transaction has no offset yet, and starts at the end again.',
    names: /^missing (records|committed offsets)/,
    applies: (scenario) =>
      scenario.program.settings?.autoOffsetReset === 'latest' &&
      usesDefault(scenario, 'isolationLevel') &&
      hasStep(scenario, 'transact'),
    remedy: { isolationLevel: 'read_uncommitted' },
    example: generateScenario(174, 'same')
  },
  {
    reason: 'A program that gets further beside other work has more to repeat after a rewind.',
    names: /^repeated (records|outputs)/,
    applies: (scenario, outcome, old) =>
      scenario.program.otherWork !== undefined && hasStep(scenario, 'rewind') && missesFewer(outcome, old),
    example: generateScenario(179, 'same')
  },
  {
    reason: 'A sink reads only committed records, so an open transaction delays its partitions.',
    names: /^(ms |lag in|warning of program: .* because a transaction is still open)/,
    applies: (scenario) =>
      scenario.program.kind === 'sink' &&
      usesDefault(scenario, 'consumer.isolation.level') &&
      hasTransactions(scenario),
    remedy: { 'consumer.isolation.level': 'read_uncommitted' },
    example: {
      program: { kind: 'sink' },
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
    // More requests also meet more of the resets that a scenario injects.
    names: /^(ms |bytes|requests|warning of program: The connection to \S+ is closed: ECONNRESET)/,
    applies: becomesExactlyOnce,
    remedy: { processingGuarantee: 'at_least_once' },
    example: generateScenario(122, 'same')
  },
  {
    reason: 'A Streams application commits its state every second, so it has more to restore after an early crash.',
    names: /^(rebuilds of|restored records)/,
    applies: (scenario) => becomesExactlyOnce(scenario) && hasStep(scenario, 'crash', 'crashAndRestart'),
    remedy: { processingGuarantee: 'at_least_once', commitIntervalMs: 30 * SECOND },
    example: {
      program: { kind: 'streams', counts: true, repartitions: true },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'crashAndRestart' }]
    }
  },
  {
    reason: 'A Streams transaction that times out under a quota is repeated, from restored stores.',
    names: /^(repeated records|rebuilds|restored records|warning of program: ID Uncommitted records)/,
    applies: (scenario, outcome) =>
      becomesExactlyOnce(scenario) &&
      scenario.steps.some((step) => step.do === 'setQuota' && step.to === 'producer') &&
      hasAmount(outcome, /^warning of program: ID Uncommitted records/),
    remedy: { processingGuarantee: 'at_least_once' },
    example: {
      program: { kind: 'streams', counts: true },
      topics: { a: { recordsPerStep: 10, valueBytes: 500 } },
      steps: [{ do: 'setQuota', to: 'producer', bytesPerSecond: 300 }, { do: 'burst' }, { do: 'wait' }]
    }
  },
  {
    reason:
      'An aborted Streams transaction has no output, and cannot be repeated once retention has deleted its input.',
    names: /^missing outputs/,
    applies: (scenario, outcome) =>
      becomesExactlyOnce(scenario) && hasStep(scenario, 'freeze') && hasAmount(outcome, DELETED_INPUT),
    remedy: { processingGuarantee: 'at_least_once' },
    example: generateScenario(244, 'same')
  },
  {
    reason: 'In a long outage, an exactly-once application waits for a producer id instead of polling.',
    names: /^warning of program: No poll for max.poll.interval.ms/,
    applies: (scenario) => becomesExactlyOnce(scenario) && hasStep(scenario, 'killBroker'),
    remedy: { processingGuarantee: 'at_least_once' },
    example: generateScenario(248, 'same')
  },
  {
    reason: 'Streams refuses to start with state but without offsets, until the operator has set them.',
    names: /^(error of program: ILLEGAL_STATE|warning of program: The application app stops|ms |missing committed)/,
    applies: (scenario, outcome, old) =>
      hasAmount(outcome, /^observed refusals/) &&
      (hasStep(scenario, 'deleteGroup', 'deleteOffsets') || refillsWithOldRecords(scenario)) &&
      waitsOnlyForRestarts(outcome, old),
    example: {
      program: { kind: 'streams', counts: true },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'stop' }, { do: 'deleteGroup' }, { do: 'start' }]
    }
  },
  {
    reason: 'A Streams table stops its application if compaction has removed a tombstone that it had not read.',
    names: /./,
    applies: ({ program, topics }, outcome) =>
      program.kind === 'streams' &&
      program.joins === 'table' &&
      topics.ref?.hasTombstones === true &&
      hasAmount(outcome, /^error of program: STATE_STORE_FAILED/),
    remedy: { acceptStateLoss: ['ref:deleted-records'] },
    example: {
      program: { kind: 'streams', joins: 'table' },
      topics: { a: {}, ref: { backlog: 10, recordsPerStep: 10, hasTombstones: true, keys: 10, configs: EAGER_TABLE } },
      steps: [{ do: 'stop' }, { do: 'wait' }, { do: 'wait' }, { do: 'wait' }, { do: 'start' }],
      brokerSettings: { 'log.cleaner.backoff.ms': 1000 }
    }
  },
  {
    reason: 'Streams counts each record once, where the old release counted too many or too few.',
    names: /^result: counts/,
    applies: (_, outcome, old) => isExact(outcome, 'result: counts') && !isExact(old, 'result: counts'),
    example: {
      program: { kind: 'streams', counts: true, repartitions: true },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'crashAndRestart' }]
    }
  },
  {
    reason: 'Windows count each record once, where the old release repeated records or dropped them as late.',
    names: /^result: windows/,
    // Open windows have no final result, so the total of a suppressed count is unknown.
    applies: ({ program }, outcome, old) =>
      program.kind === 'streams' && program.suppresses
        ? hasAmount(old, LATE_RECORD) && !hasAmount(outcome, LATE_RECORD)
        : isExact(outcome, 'result: windows') && !isExact(old, 'result: windows'),
    example: {
      program: { kind: 'streams', windows: true, repartitions: true },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'crashAndRestart' }]
    }
  },
  {
    reason: 'Windows behind a repartition follow a watermark, for which Streams reads offsets while records flow.',
    names: /^(requests of|bytes received by) program/,
    applies: (scenario, outcome, old) =>
      hasWatermark(scenario) && (outcome['requests of program'] ?? 0) <= 5 * (old['requests of program'] ?? 0),
    example: generateScenario(137, 'recommended')
  },
  {
    reason: 'Joins with a global table depend on when each record is read, and every lookup was right at its time.',
    names: /^result: joins/,
    applies: ({ program }, outcome) =>
      program.kind === 'streams' && program.joins === 'globalTable' && isExact(outcome, 'observed right lookups'),
    example: generateScenario(135, 'recommended')
  },
  {
    reason: 'Streams has state to restore after a crash, where the old release was still reloading its global table.',
    names: /^rebuilds of (?!ref)/,
    applies: (scenario, outcome, old) =>
      hasStep(scenario, 'crash', 'crashAndRestart') &&
      hasAmount(old, DEFERRED_REBUILD) &&
      (outcome['rebuilds of ref'] ?? 0) < (old['rebuilds of ref'] ?? 0),
    example: generateScenario(191, 'same')
  },
  {
    reason: 'A static Streams member recovers from a missing input, so it runs where the old release kept failing.',
    names: /^(offsets absent in b|lag in b|rebuilds of (?!ref))/,
    applies: ({ program }, outcome, old) =>
      program.kind === 'streams' &&
      program.isStatic === true &&
      (outcome[MISSING_INPUT] ?? 0) < (old[MISSING_INPUT] ?? 0),
    example: generateScenario(97, 'same')
  },
  {
    reason: 'Streams starts with a recreated input, so it meets faults that the old release spent in its refusal.',
    names:
      /^(rebuilds of|restored records|warning of program: (ID Uncommitted records|The group app waits for another))/,
    applies: (scenario, outcome, old) =>
      hasStep(scenario, 'recreateTopic') && (outcome['observed refusals'] ?? 0) < (old['observed refusals'] ?? 0),
    example: generateScenario(81, 'recommended')
  },
  {
    reason: 'Streams aborts a transaction whose input was deleted, and warns of that.',
    names: /^warning of program: ID Uncommitted records/,
    applies: (scenario) => scenario.program.kind === 'streams' && hasStep(scenario, 'recreateTopic'),
    example: generateScenario(97, 'same')
  },
  {
    reason: 'A consumer does not create a deleted topic, so the topic returns with its own settings and records.',
    names: /^(ms |repeated records|missing records of|result: (log start|dead letters)|offsets absent|lag in)/,
    applies: (scenario) =>
      ['consumer', 'share'].includes(scenario.program.kind) &&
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
    reason: 'Two busy consumers share their process, so the one that starved the other takes longer for a backlog.',
    names: /^ms of the longest delivery/,
    applies: (scenario, outcome, old) =>
      sharesBusyProcess(scenario) && (outcome[LONGEST_DELIVERY] ?? 0) <= (old[LONGEST_DELIVERY] ?? 0) + BACKLOG_MS,
    example: generateScenario(652, 'recommended')
  },
  {
    reason: 'A consumer that keeps exiting closes sooner beside a busy one, so it runs more often and gets further.',
    names: /^(repeated records|bytes received by program)/,
    applies: (scenario, outcome, old) =>
      sharesBusyProcess(scenario) && 'exitsAfter' in scenario.program && missesFewer(outcome, old),
    example: generateScenario(618, 'recommended')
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
    names: DELETED_INPUT,
    applies: (_, outcome) => hasAmount(outcome, /^result: log start/),
    example: {
      program: { kind: 'consumer', settings: { autoOffsetReset: 'earliest' } },
      topics: { a: { recordsPerStep: 2 } },
      steps: [{ do: 'stop' }, { do: 'deleteRecords' }]
    }
  }
]
