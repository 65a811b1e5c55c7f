// A model-based test of a file of topics, users, schemas and connectors: edits, changes by hand, missing permissions,
// dead brokers, interrupted runs and two runs at once. A run that succeeds leaves the cluster as declared, a second one
// changes nothing, and no record is lost unasked. SIM_LOG=INFO shows the steps and plans.
// Runs alone, because passwords.ts replaces the salting of passwords.
import { createPrng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import { parseAcl, SETTINGS } from '../operator.ts'
import { changeDefault } from './by-hand.ts'
import { fixErrors, writeFirstFile } from './edits.ts'
import { ALL_FLAGS, Scenario, tally } from './scenario.ts'
import { Services } from './services.ts'
import { produce, STEPS } from './steps.ts'

const STEP_COUNT = 5
const NAMES = Object.entries(STEPS).flatMap(([name, { weight }]) => Array<string>(weight).fill(name))
/** The users' ACLs would close the topics to the operator. */
const OPERATOR = 'ALLOW ANONYMOUS ALL TOPIC *'

// The progress bar reads the real clock.
const simulation = { network: CALM.network, disk: CALM.disk, guardGlobals: false }

sweepSeeds('a cluster follows its file', { seeds: 8, simulation }, async (sim, seed) => {
  const random = createPrng(seed).fork('life')
  const hours = random.pick(['1', '168'])
  const settings = { ...SETTINGS, 'log.retention.hours': hours }
  const cluster = await sim.complete(SimulatedCluster.create(sim, { brokerCount: 3, settings }))
  const services = seed % 3 === 0 ? await sim.complete(Services.start(sim)) : undefined

  const scenario = new Scenario(cluster, random, services)
  scenario.file.isComplete = seed % 2 === 0
  scenario.state['brokers log.retention.hours'] = hours
  await sim.complete(live(scenario))
})

async function live(scenario: Scenario): Promise<void> {
  const { cluster, random } = scenario
  await cluster.admin.createAcls([parseAcl(OPERATOR)])
  const state = { ...scenario.state, [`acl ${OPERATOR}`]: 'yes' }
  await changeDefault(scenario, state)
  await scenario.settle(state)

  writeFirstFile(scenario)
  const firstCommit = structuredClone(scenario.file)
  await scenario.apply()
  await produce(scenario)

  for (let taken = 0; taken < STEP_COUNT; taken++) {
    const name = random.pick(NAMES)
    cluster.sim.node('client').world.logger.log('INFO', 'scenario', name)
    await STEPS[name].run(scenario)
    await (random.chance(0.5) ? scenario.checkExport() : scenario.preview('--check'))
  }

  // Following the advice of the errors always leads to a successful run, even after reverting to the first commit.
  if (scenario.file.isComplete) Object.assign(scenario.file, firstCommit)
  fixErrors(scenario)
  await scenario.apply(scenario.prepare(scenario.file, ALL_FLAGS))
}

if (process.env.SEEDS !== undefined) process.on('exit', () => console.log('Runs:', tally))
