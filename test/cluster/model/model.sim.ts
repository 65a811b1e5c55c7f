// A year of a cluster: what operators and applications do to it, in a random order, against a plain model.
// A step does all that the model says, or refuses with its cause. To add steps, list a file of steps/ in STEPS.

import assert from 'node:assert/strict'
import { errorText } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { assertNodesHaveListedFiles } from '../unlisted-files.ts'
import { assertSameContents, DAY_MS } from './model.ts'
import { Nodes } from './nodes.ts'
import { type Outcome, Scenario, type Step } from './scenario.ts'
import { backupSteps, makeBackup } from './steps/backups.ts'
import { fileSteps } from './steps/files.ts'
import { machineSteps } from './steps/machines.ts'
import { recordSteps, writeRecords } from './steps/records.ts'
import { restoreCluster, restoreSteps } from './steps/restores.ts'
import { changeRights, settingSteps } from './steps/settings.ts'
import { createTopic, topicSteps } from './steps/topics.ts'

const STEPS: Step[] = [
  ...topicSteps,
  ...recordSteps,
  ...settingSteps,
  ...machineSteps,
  ...fileSteps,
  ...backupSteps,
  ...restoreSteps
]
const FIRST_STEPS = [createTopic, createTopic, writeRecords, changeRights, makeBackup]
const LAST_STEPS = [makeBackup, restoreCluster]
const DRAWN_STEPS = 18
const RETENTION_DAYS = 1000

const outcomes: Record<string, Record<Outcome, number>> = {}

async function begin(sim: Simulation): Promise<Scenario> {
  const operator = sim.node('operator')
  const isTiered = sim.prng.fork('tier').chance(0.2)
  const settings = { 'log.retention.hours': String(24 * RETENTION_DAYS) }
  const scenario = new Scenario(operator, await Nodes.start(operator, { brokers: 3, isTiered, settings }))

  await scenario.configure({ type: 'BROKER', name: '' }, { 'odradek.default.replication.factor': '3' })
  Object.assign(scenario.state.inherited, {
    'retention.ms': String(RETENTION_DAYS * DAY_MS),
    'min.insync.replicas': '1'
  })
  return scenario
}

async function take(scenario: Scenario, step: Step): Promise<void> {
  scenario.story.push(`${scenario.now} ${step.name}`)
  const outcome = await step.run(scenario)
  outcomes[step.name] ??= { done: 0, refused: 0, skipped: 0 }
  outcomes[step.name][outcome]++

  await scenario.nodes.settle()
  scenario.jump(1000)
  scenario.moments.push(scenario.moment())

  // Most steps follow each other within the day for which a tombstone stays.
  scenario.jump(scenario.random.chance(0.25) ? 60 * DAY_MS : 1000)
}

async function assertClusterMatchesModel(scenario: Scenario): Promise<void> {
  assert.deepEqual(await scenario.listTopics(), [...scenario.state.topics.keys()].sort())
  for (const [name, expected] of scenario.state.topics) {
    assertSameContents(name, { found: await scenario.observe(name), expected })
  }
}

async function live(sim: Simulation): Promise<void> {
  const scenario = await begin(sim)
  const weighted = STEPS.flatMap((step) => Array.from({ length: step.weight }, () => step))
  const drawn = Array.from({ length: DRAWN_STEPS }, () => scenario.random.pick(weighted))

  try {
    for (const step of [...FIRST_STEPS, ...drawn]) await take(scenario, step)
    await assertClusterMatchesModel(scenario)
    assertNodesHaveListedFiles(scenario.nodes.all)
    for (const step of LAST_STEPS) await take(scenario, step)
  } catch (cause) {
    throw new Error([errorText(cause), ...scenario.story].join('\n'), { cause })
  }
}

/** Counts over all scenarios so far, so that a product which refuses everything fails. */
function assertFewRefusals(): void {
  for (const [name, { done, refused }] of Object.entries(outcomes)) {
    assert.ok(refused <= done + 5, `"${name}" was refused ${refused} times, and done ${done} times`)
  }
}

sweepSeeds('a cluster runs for a year, and its backups restore what it had', { seeds: 8 }, async (sim) => {
  await sim.complete(live(sim))
  assertFewRefusals()
})

if (process.env.SEEDS !== undefined) process.once('exit', () => console.table(outcomes))
