// The queue's model-based test: random steps of its users, with faults between them. Every job that was added ends
// finished, or kept as failed for a reason of its own, and only a crash lets a job run twice. SIM_LOG=INFO shows the
// steps.

import assert from 'node:assert/strict'
import { KafkaError } from '@odradek/client'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import type { Style } from './programs.ts'
import { Scenario, type Setup } from './scenario.ts'
import { add, retryFailed, STEPS } from './steps.ts'

/** By the remainder of the seed. */
const STYLES: readonly Style[] = ['run', 'queue', 'run with dead letters', 'queue', 'stream', 'queue']
/** Every seventh seed is a long run. Only those may have three brokers. */
const LONG_EVERY = 7
const STEP_COUNTS = { short: 4, long: 12 }
const REFUSALS_MAX = 2
const DRAIN_MS_MAX = 240_000

const simulation = { network: { segmentBytes: [1024, 65_536] } } as const

sweepSeeds('no job is lost in a random queue scenario', { seeds: 21, simulation }, (sim, seed) =>
  runScenario(sim, STYLES[seed % STYLES.length], { isLong: seed % LONG_EVERY === 0, isRestricted: false })
)

sweepSeeds('no job is lost in a restricted cluster', { seeds: 2, simulation }, (sim, seed) =>
  runScenario(sim, 'queue', { isLong: seed % LONG_EVERY === 0, isRestricted: true })
)

sweepSeeds('no job is lost in a limited queue, or starts during a pause', { seeds: 3, simulation }, (sim, seed) =>
  runScenario(sim, 'queue', { isLong: seed % 4 === 0, isRestricted: seed % 5 === 0, isOperated: true })
)

sweepSeeds('an outage uses no attempt of a job', { seeds: 3, simulation }, (sim, seed) =>
  runScenario(sim, 'queue', { isLong: seed % LONG_EVERY === 0, isRestricted: false, hasOutages: true })
)

sweepSeeds('no job runs early after its topic or a clock has changed', { seeds: 4, simulation }, (sim, seed) => {
  const changes = seed % 2 === 0 ? 'old leaders' : 'current leaders'
  return runScenario(sim, 'queue', { isLong: seed % LONG_EVERY === 0, isRestricted: false, changes })
})

async function runScenario(sim: Simulation, style: Style, setup: Setup): Promise<void> {
  const scenario = await Scenario.start(sim, style, setup)
  const stepCount = STEP_COUNTS[setup.isLong ? 'long' : 'short']
  await sim.complete(takeSteps(scenario, stepCount).then(() => settleAccounts(scenario)))
}

async function takeSteps(scenario: Scenario, count: number): Promise<void> {
  const { random, model } = scenario
  const { logger } = scenario.sim.node('admin').world
  const refusals: string[] = []
  const opening = chooseOpening(scenario)

  for (let taken = 0; taken < count; taken++) {
    const possible = Object.keys(STEPS).filter((name) => STEPS[name].applies?.(scenario) ?? true)
    const isOpening = taken === 0 && scenario.style === 'queue'
    const name = isOpening
      ? opening
      : random.pick(possible.flatMap((each) => Array.from({ length: STEPS[each].weight }, () => each)))
    const startMs = scenario.nowMs
    logger.log('INFO', 'scenario', `${scenario.style}: ${name}`)

    try {
      await STEPS[name].run(scenario)
    } catch (error) {
      // Only a fault is a reason to refuse one of these steps.
      if (!(error instanceof KafkaError) || startMs > model.disturbedUntilMs) throw error
      if (name === 'pause the queue') await endPause(scenario)
      refusals.push(`${name}: ${error.message}`)
      logger.log('WARN', 'scenario', `refused to ${refusals.at(-1)}`)
    }
    await scenario.sleep(random.pick([0, 20, 300, 1500]))
  }
  assert.ok(refusals.length <= REFUSALS_MAX, `too many refusals: ${refusals.join('; ')}`)
}

function chooseOpening({ operator, changes }: Scenario): string {
  if (changes !== undefined) return 'delay jobs after changes'
  return operator === undefined ? 'deploy during backoff' : 'pause the queue'
}

async function endPause({ model, operator }: Scenario): Promise<void> {
  model.pause = undefined
  await operator?.resume()
}

async function settleAccounts(scenario: Scenario): Promise<void> {
  const { model, queue } = scenario

  // A run without dead letters retries a broken job until the bug is fixed.
  if (scenario.style === 'run') model.isBugFixed = true
  await add(scenario, ['quick'])
  scenario.startWorker(10)
  await drain(scenario)
  if (queue === undefined) return scenario.stopWorkers()

  // With the bug fixed and without a time limit, every failed job succeeds.
  await scenario.stopWorkers()
  model.isBugFixed = true
  model.databaseBackAtMs = 0
  scenario.startWorker(10)
  await retryFailed(scenario)
  await until(scenario, async () => {
    await queue.retryFailed('all')
    await drain(scenario)
    const { isExact, ...counts } = await queue.counts()
    return Object.values(counts).some((count) => count > 0) ? `the counts are ${JSON.stringify(counts)}` : undefined
  })
  assert.deepEqual(model.unfinished, [])
  await scenario.stopWorkers()
}

/** Waits until each job is finished or kept as failed. */
function drain(scenario: Scenario): Promise<void> {
  return until(scenario, async () => {
    const kept = new Set((await scenario.readKept()).map(({ name }) => name))
    const lost = scenario.model.unfinished.map(({ name }) => name).filter((name) => !kept.has(name))
    return lost.length > 0 ? `${lost.length} jobs are lost: ${lost.slice(0, 5)}` : undefined
  })
}

async function until(scenario: Scenario, findProblem: () => Promise<string | undefined>): Promise<void> {
  const endMs = scenario.nowMs + DRAIN_MS_MAX
  for (let pauseMs = 500; ; pauseMs = Math.min(2 * pauseMs, 5000)) {
    await scenario.sleep(pauseMs)
    const problem = await findProblem()
    if (problem === undefined) return
    assert.ok(scenario.nowMs < endMs, `${scenario.style}: ${problem}`)
  }
}
