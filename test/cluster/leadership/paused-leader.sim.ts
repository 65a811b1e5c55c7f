// A former leader confirms nothing (L8). scenario.ts describes the run.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import { drawPlan, type Plan, pauseLeader } from './scenario.ts'

const AIMED: Omit<Plan, 'kinds'> = {
  isCombined: false,
  cpuCost: undefined,
  leadChance: 1,
  pauseMs: undefined,
  pausesClients: false,
  earlyChance: 0,
  competeChance: 1,
  logCreationMs: 3_000
}

sweepSeeds('what a cluster confirms around the pause of a leader has taken effect', { seeds: 4 }, async (sim) => {
  await pauseLeader(sim, drawPlan(sim.prng.fork('plan')))
})

sweepSeeds('a former coordinator confirms no offset commit', { seeds: 1 }, async (sim) => {
  assert.equal(await pauseLeader(sim, { ...AIMED, kinds: ['offset'] }), 1, 'the client retries at the new coordinator')
})

sweepSeeds('a former coordinator confirms no transaction commit', { seeds: 1 }, async (sim) => {
  assert.equal(await pauseLeader(sim, { ...AIMED, kinds: ['transaction'] }), 0, 'a successor has aborted it')
})

sweepSeeds('a former coordinator confirms no share acknowledgement', { seeds: 1 }, async (sim) => {
  assert.equal(
    await pauseLeader(sim, { ...AIMED, kinds: ['share'], pausesClients: true }),
    1,
    'the broker retries at the new coordinator'
  )
})

sweepSeeds('a former leader confirms no deletion', { seeds: 1 }, async (sim) => {
  assert.equal(await pauseLeader(sim, { ...AIMED, kinds: ['deletion'] }), 1, 'the client retries at the new leader')
})
