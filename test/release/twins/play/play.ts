// Plays one scenario on one release: setup, the steps with traffic between them, recovery, and the inspection.
import { GROUP_ID } from '../programs/member.ts'
import { LAST_RECORDS, type Outcome, range, type Scenario, SECOND, type Step } from '../scenario.ts'
import { ACTIONS, setQuota } from './actions.ts'
import { followAdvice } from './advice.ts'
import { Cluster } from './cluster.ts'
import {
  inspectAdvice,
  inspectCommits,
  inspectDeliveries,
  inspectExpiry,
  inspectInputs,
  inspectOffsets,
  inspectOutputs
} from './inspect.ts'
import { Ledger } from './ledger.ts'
import { Members } from './members.ts'
import { prepareOtherWork } from './other-work.ts'
import { Recorder, toPattern } from './recorder.ts'
import type { Release } from './release.ts'
import type { Stage } from './stage.ts'
import { Traffic } from './traffic.ts'
import { useVirtualGlobals } from './virtual-globals.ts'

/** The defaults of a share worker, which release 0.11 has only with these settings. */
const SHARE_DEFAULTS = {
  type: 'GROUP' as const,
  name: GROUP_ID,
  ops: [
    { name: 'share.auto.offset.reset', value: 'earliest' },
    { name: 'share.isolation.level', value: 'read_committed' }
  ]
}

const RETENTION_CHECK_MS = 5 * SECOND
const LIMITS = { maxVirtualMs: 4 * 3_600_000, maxEvents: 500_000 }

export interface PlayOptions {
  readonly scenario: Scenario
  /** Seeds the simulator's delays and random numbers. */
  readonly schedule: number
  readonly release: Release
  /** The release that runs until the scenario upgrades it. */
  readonly initialRelease: Release
  readonly folder: string
  readonly isTraced: boolean
}

export async function play(options: PlayOptions): Promise<Outcome> {
  const recorder = new Recorder()
  const sim = options.release.simulator().createSimulation({
    seed: options.schedule,
    // Stores on disk use the real file system.
    guardGlobals: false,
    logLevel: 'ERROR',
    onHalt: (_, reason) => recorder.add(`error that halts a process: ${toPattern(reason)}`),
    network: { slowChance: 0, segmentBytes: [65_536, 65_536] },
    disk: { slowChance: 0 }
  })
  if (options.isTraced) recorder.trace = (line) => console.log(`${(sim.nowMs / 1000).toFixed(1).padStart(9)} s ${line}`)
  using _ = options.scenario.program.kind === 'kafkajs' ? useVirtualGlobals(sim) : undefined

  const run = async () => {
    const stage = await setUp(options, { sim, recorder })
    for (const [number, step] of [{ do: 'start' } as const, ...stage.scenario.steps].entries())
      await playStep(stage, step, number)
    await finish(stage)
  }
  await sim.complete(run(), LIMITS).catch((error) => {
    recorder.trace?.(error.stack)
    recorder.add(`error that ends the play: ${toPattern(error.cause?.message ?? error.message)}`)
  })
  return recorder.outcome
}

async function setUp(options: PlayOptions, { sim, recorder }: Pick<Stage, 'sim' | 'recorder'>): Promise<Stage> {
  const { scenario, schedule, release, initialRelease, folder } = options
  const { program, topics, fetchBytesPerSecond } = scenario
  const cluster = new Cluster(sim, scenario, recorder, initialRelease)
  await cluster.start()

  const kafka = new (initialRelease.client().Kafka)({
    ...cluster.createMachine('operator').options,
    clientId: 'operator'
  })
  const admin = kafka.admin()
  const ledger = new Ledger()
  const traffic = new Traffic({ scenario, cluster, recorder, ledger, admin })
  // While another member is in the group, the advice has to wait for the next failure.
  const onFailure = (error: unknown) => followAdvice(stage, error).catch(() => {})
  const members = new Members({ cluster, recorder, ledger, folder, onFailure }, scenario)

  await admin.createTopics(['out', 'dead'].map((name) => ({ name, configs: { 'retention.ms': -1 } })))
  if (fetchBytesPerSecond !== undefined) await setQuota({ admin, schedule }, 'consumer_byte_rate', fetchBytesPerSecond)
  await prepareOtherWork(program, kafka)
  if (program.kind === 'share' && initialRelease.isOld) await admin.incrementalAlterConfigs([SHARE_DEFAULTS])
  for (const [name, { backlog = 0 }] of Object.entries(topics)) {
    await traffic.createTopic(name)
    await traffic.write(name, 'backlog', range(backlog))
  }

  const groupId = program.kind === 'sink' ? `connect-${GROUP_ID}` : GROUP_ID
  const parts = { scenario, schedule, sim, cluster, members, traffic, ledger, recorder }
  const stage: Stage = { ...parts, kafka, admin, groupId, release }
  return stage
}

async function act(stage: Stage, step: Step, number: number): Promise<void> {
  stage.recorder.trace?.(JSON.stringify(step))
  try {
    await ACTIONS[step.do].run(stage, step, number)
  } catch (error) {
    stage.recorder.countError(step.do)(error)
  }
}

async function playStep(stage: Stage, step: Step, number: number): Promise<void> {
  await Promise.all([act(stage, step, number), stage.traffic.flow(number)])
  for (const inspect of [inspectCommits, inspectExpiry])
    await inspect(stage).catch(stage.recorder.countError('inspection'))
}

async function finish(stage: Stage): Promise<void> {
  const { scenario, cluster, members, traffic, ledger, recorder } = stage
  const { reads = 'a', failure } = members.program
  const isPoison = (id: string) => failure === 'always' && ledger.attemptCounts.has(id)
  const isWaitingFor = (occasion: string) =>
    ledger.listUnhandled().some(([id, { topic }]) => id.includes(occasion) && reads.includes(topic) && !isPoison(id))
  const waitFor = async (occasion: string, secondsMax: number) => {
    for (let seconds = 0; seconds < secondsMax && isWaitingFor(occasion); seconds++) await cluster.sleep(SECOND)
    await cluster.sleep(3 * SECOND)
  }

  await act(stage, { do: 'resume' }, 0)
  await act(stage, { do: 'removeQuotas' }, 0)
  members.start()
  await traffic.endTransactions()
  await waitFor(`/step${scenario.steps.length}/`, 45)
  for (const topic of Object.keys(scenario.topics)) await traffic.write(topic, 'last', range(LAST_RECORDS))
  await waitFor('/last/', 70)

  // The results of an unfinished backlog depend on the order of the fetches. A slower release still shows its delays.
  const { program } = members
  const mayBeBehind = program.kind === 'streams' && (program.repartitions || isWaitingFor('/last/'))
  if (mayBeBehind && scenario.fetchBytesPerSecond !== undefined) {
    await setQuota(stage, 'consumer_byte_rate', 1e9)
    await cluster.sleep(10 * SECOND)
    await waitFor('/last/', 30)
  }

  await members.control(({ inspect }) => inspect?.()).catch(recorder.countError('inspection'))
  await members.stop()
  // Whether retention has deleted the last records must not depend on how long the application has taken.
  if (program.kind === 'streams') await cluster.sleep(RETENTION_CHECK_MS)
  inspectDeliveries(stage)
  inspectAdvice(stage)
  for (const inspect of [inspectOffsets, inspectInputs, inspectOutputs])
    await inspect(stage).catch(recorder.countError('inspection'))
}
