// The queue's model-based test: random steps of its users, with faults between them. Every job that was added ends finished, or
// kept as failed for a reason of its own, and only a crash lets a job run twice. SIM_LOG=INFO shows the steps.
import assert from 'node:assert/strict'
import { KafkaError } from '@odradek/client'
import { sweepSeeds } from '@odradek/testkit'
import type { Style } from './programs.ts'
import { Life } from './scenario.ts'
import { add, retryFailed, STEPS } from './steps.ts'

/** By the remainder of the seed. */
const STYLES: readonly Style[] = ['run', 'queue', 'run with dead letters', 'queue', 'stream', 'queue']
/** Every seventh seed is a long run. Only those may have three brokers. */
const LONG_EVERY = 7
const STEP_COUNTS = { short: 4, long: 12 }
const REFUSALS_MAX = 2
const DRAIN_MS_MAX = 240_000

const simulation = { network: { segmentBytes: [1024, 65_536] } } as const

sweepSeeds('no job is lost in the life of a queue', { seeds: 21, simulation }, async (sim, seed) => {
  const isLong = seed % LONG_EVERY === 0
  const life = await Life.start(sim, STYLES[seed % STYLES.length], { isLong })
  await sim.complete(takeSteps(life, STEP_COUNTS[isLong ? 'long' : 'short']).then(() => settleAccounts(life)))
})

async function takeSteps(life: Life, count: number): Promise<void> {
  const { random, model } = life
  const { logger } = life.sim.node('admin').world
  const refusals: string[] = []

  for (let taken = 0; taken < count; taken++) {
    const possible = Object.keys(STEPS).filter((name) => STEPS[name].applies?.(life) ?? true)
    const isOpening = taken === 0 && life.style === 'queue'
    const name = isOpening
      ? 'deploy during backoff'
      : random.pick(possible.flatMap((each) => Array.from({ length: STEPS[each].weight }, () => each)))
    const startMs = life.nowMs
    logger.log('INFO', 'life', `${life.style}: ${name}`)

    try {
      await STEPS[name].run(life)
    } catch (error) {
      // Only a fault is a reason to refuse one of these steps.
      if (!(error instanceof KafkaError) || startMs > model.disturbedUntilMs) throw error
      refusals.push(`${name}: ${error.message}`)
      logger.log('WARN', 'life', `refused to ${refusals.at(-1)}`)
    }
    await life.sleep(random.pick([0, 20, 300, 1500]))
  }
  assert.ok(refusals.length <= REFUSALS_MAX, `too many refusals: ${refusals.join('; ')}`)
}

async function settleAccounts(life: Life): Promise<void> {
  const { model, queue } = life

  // A run without dead letters retries a broken job until the bug is fixed.
  if (life.style === 'run') model.isBugFixed = true
  await add(life, ['quick'])
  life.startWorker(10)
  await drain(life)
  if (queue === undefined) return life.stopWorkers()

  // With the bug fixed and without a time limit, every failed job succeeds.
  await life.stopWorkers()
  model.isBugFixed = true
  model.databaseBackAtMs = 0
  life.startWorker(10)
  await retryFailed(life)
  await until(life, async () => {
    await queue.retryFailed('all')
    await drain(life)
    const { isExact, ...counts } = await queue.counts()
    return Object.values(counts).some((count) => count > 0) ? `the counts are ${JSON.stringify(counts)}` : undefined
  })
  assert.deepEqual(model.unfinished, [])
  await life.stopWorkers()
}

/** Waits until each job is finished or kept as failed. */
function drain(life: Life): Promise<void> {
  return until(life, async () => {
    const kept = new Set((await life.readKept()).map(({ name }) => name))
    const lost = life.model.unfinished.map(({ name }) => name).filter((name) => !kept.has(name))
    return lost.length > 0 ? `${lost.length} jobs are lost: ${lost.slice(0, 5)}` : undefined
  })
}

async function until(life: Life, findProblem: () => Promise<string | undefined>): Promise<void> {
  const endMs = life.nowMs + DRAIN_MS_MAX
  for (let pauseMs = 500; ; pauseMs = Math.min(2 * pauseMs, 5000)) {
    await life.sleep(pauseMs)
    const problem = await findProblem()
    if (problem === undefined) return
    assert.ok(life.nowMs < endMs, `${life.style}: ${problem}`)
  }
}
