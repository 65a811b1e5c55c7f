// Simulates one, three or five voters with observers, while nodes crash, stall and are partitioned. After every event
// an epoch has at most one leader, logs that agree at an offset agree before it, leaders have all committed records,
// and committed records are unchanged. The members converge when the faults end.
import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import { drawFaultPlan, type FaultKind, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import { type QuorumMember, SimQuorum } from './support/quorum.ts'

const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'suspend',
  'partition',
  'cut',
  'clog',
  'reset',
  'silent-drop',
  'disk-stall'
]

/** More delays cause more reordered messages and writes. */
function conditionsOf(seed: number) {
  const random = createPrng(seed).fork('conditions')
  return { network: { slowChance: random.pick([0.001, 0.02, 0.1]) }, disk: { slowChance: random.pick([0.001, 0.05]) } }
}

/**
 * Cuts the leader off, alone or with one other member, while it appends and changes the voters. Random faults seldom
 * last long enough, on the right links, for logs to diverge.
 */
function isolate(quorum: SimQuorum, leader: QuorumMember, random: Prng): void {
  const { sim, members } = quorum
  const inside = [leader, random.pick([leader, random.pick(members)])].map(({ node }) => node.name)
  const outside = members.map(({ node }) => node.name).filter((name) => !inside.includes(name))
  sim.network.partition(inside, outside)
  sim.at(random.between(1_000, 6_000), 'rejoin', () => {
    for (const name of inside) sim.network.heal(name)
  })
  quorum.append()
  changeVoters(quorum, random.below(3))
}

/** A static quorum refuses the changes. */
function changeVoters(quorum: SimQuorum, count: number): void {
  for (let index = 0; index < count; index++)
    void quorum.changeVoters().catch((error: unknown) => quorum.sim.fail(error))
}

sweepSeeds(
  'a quorum keeps committed records through any fault',
  { seeds: 5, simulation: conditionsOf },
  async (sim, seed) => {
    const random = sim.prng.fork('workload')
    const isDynamic = random.below(2) === 0
    const untilMs = random.pick([3_000, 8_000, 20_000])
    const isolates = random.below(2) === 0
    const quorum: SimQuorum = new SimQuorum(sim, {
      voters: random.pick([1, 3, 3, 5]),
      observers: random.below(3),
      isDynamic,
      joinsQuorum: isDynamic && random.below(4) === 0,
      lateMessages: random.pick([0, 0, 5]),
      fetchBytesMax: random.pick([100, 1 << 20]),
      onElected: (member) => {
        if (sim.nowMs > untilMs || random.below(2) === 0) return
        sim.at(random.below(random.pick([2, 50, 2_000])), 'new leader', () => {
          if (isolates) isolate(quorum, member, random)
          else changeVoters(quorum, 1)
        })
      }
    })
    const crashesAtEffects = random.below(2) === 0
    const appendMs = random.pick([50, 200, 1_000])
    const kinds = FAULTS.filter(() => random.below(2) === 0)
    const nodes = quorum.members.map(({ node }) => node.name)
    scheduleFaults(
      sim,
      drawFaultPlan({
        seed,
        nodes,
        kinds,
        untilMs,
        meanIntervalMs: random.pick([500, 2000, 8000]),
        maxDurationMs: 8000
      }),
      (node, world) => {
        const member = quorum.members.find((candidate) => candidate.node === node)
        if (member !== undefined) quorum.boot(member, world)
      }
    )
    quorum.bootAll()
    const work = (): void => {
      quorum.checkVoters()
      quorum.append()
      if (random.below(20) === 0)
        void quorum.snapshot(random.pick(quorum.members)).catch((error: unknown) => sim.fail(error))
      if (crashesAtEffects && random.below(30) === 0) quorum.crashSoon()
      if (random.below(20) === 0) changeVoters(quorum, random.between(1, 2))
      if (sim.nowMs < untilMs) sim.at(random.between(1, 2 * appendMs), 'append', work)
    }
    sim.at(0, 'append', work)
    await sim.advance(untilMs + 8_000)
    quorum.heal()
    await quorum.converge(60_000)
    // A leader that does its work is not disturbed.
    const epoch = quorum.leader?.life?.raft.epoch
    await sim.advance(5_000)
    assert.equal(quorum.leader?.life?.raft.epoch, epoch)
  }
)
