// Nodes and cores come and go, racks change and fail. After each step the replicas are as spread as they can be.
import assert from 'node:assert/strict'
import { planBalancing, planRemoval, runTask, type Task, type TaskProgress } from '@odradek/operations/tasks'
import { coreBrokerId, machineId } from '@odradek/placement'
import type { Disk } from '@odradek/world'
import { openSalvage } from '../../../../packages/programs/odradek/src/salvage.ts'
import type { SimServer } from '../../sim-cluster.ts'
import { lastingRows } from '../model.ts'
import type { Scenario, Step } from '../scenario.ts'

const RACKS = ['rack1', 'rack2', 'rack3']
const BROKERS_MAX = 5
const COPY = '/copy'
const CLUSTER = { type: 'BROKER', name: '' } as const

const rackOf = ({ properties }: SimServer): string => properties['broker.rack']
const countRacks = (brokers: SimServer[]): number => new Set(brokers.map(rackOf)).size
const countMachines = (brokers: SimServer[]): number => new Set(brokers.map(({ id }) => machineId(id))).size
const clientsOf = ({ admin, operator }: Scenario) => ({ admin, world: operator.world })

/** The brokers of one machine, with its first core in front. */
function pickMachine({ random, nodes }: Scenario): SimServer[] {
  const nodeId = machineId(random.pick(nodes.brokers).id)
  return nodes.brokers.filter(({ id }) => machineId(id) === nodeId)
}

/** The partitions that lack a replica, or are on fewer machines or racks than they could be. */
function findUnsafe({ state, nodes }: Scenario): string[] {
  return [...state.topics].flatMap(([name, { replicationFactor, partitions }]) =>
    partitions.flatMap((_, index) => {
      const { replicas } = nodes.image.partition(name, index)!
      const holders = nodes.brokers.filter(({ id }) => replicas.includes(id))
      const isSafe =
        replicas.length === replicationFactor &&
        countMachines(holders) === replicationFactor &&
        countRacks(holders) === Math.min(replicationFactor, countRacks(nodes.brokers))
      return isSafe ? [] : [`${name}-${index} on ${replicas}`]
    })
  )
}

async function carryOut(scenario: Scenario, task: Task, onProgress = (_: TaskProgress): void => {}): Promise<'done'> {
  await runTask(task, { signal: new AbortController().signal, onProgress })
  await scenario.disconnect()
  await scenario.nodes.settle()

  assert.deepEqual(findUnsafe(scenario), [], task.result)
  return 'done'
}

async function balance(scenario: Scenario): Promise<'done'> {
  await scenario.nodes.settle()
  await scenario.disconnect()
  return await carryOut(scenario, await planBalancing(clientsOf(scenario), { measureMs: 0 }))
}

const addNode: Step = {
  name: 'add a node',
  weight: 1,
  async run(scenario) {
    const { nodes, random } = scenario
    if (nodes.brokers.length >= BROKERS_MAX) return 'skipped'

    const id = 1 + Math.max(...nodes.brokers.map((broker) => machineId(broker.id)))
    const rack = random.pick(RACKS)
    scenario.note({ id, rack })
    await nodes.addBroker(id, { 'broker.rack': rack })
    return await balance(scenario)
  }
}

const addCore: Step = {
  name: 'give a node another core',
  weight: 1,
  async run(scenario) {
    if (scenario.nodes.brokers.length >= BROKERS_MAX) return 'skipped'

    const cores = pickMachine(scenario)
    const id = coreBrokerId({ nodeId: cores[0].id, core: cores.length + 1 })
    scenario.note({ id })
    await scenario.nodes.addBroker(id, { 'broker.rack': rackOf(cores[0]) })
    return await balance(scenario)
  }
}

const changeRack: Step = {
  name: 'move a node to another rack',
  weight: 1,
  async run(scenario) {
    const cores = pickMachine(scenario)
    const rack = scenario.random.pick(RACKS)
    scenario.note({ id: cores[0].id, rack })

    for (const core of cores) {
      core.properties['broker.rack'] = rack
      core.restartCleanly(0)
    }
    return await balance(scenario)
  }
}

const removeNode: Step = {
  name: 'remove a node',
  weight: 2,
  async run(scenario) {
    const { brokers } = scenario.nodes
    if (countMachines(brokers) <= 3) return 'skipped'

    const cores = pickMachine(scenario)
    scenario.note({ id: cores[0].id })
    const task = await planRemoval(clientsOf(scenario), { id: cores[0].id })

    return await carryOut(scenario, task, ({ obstacle }) => {
      if (!obstacle?.includes('stop it now')) return
      for (const core of cores.filter(({ node }) => node.isAlive)) {
        core.node.kill()
        brokers.splice(brokers.indexOf(core), 1)
      }
    })
  }
}

const loseRack: Step = {
  name: 'lose a rack until it is healed, and get it back',
  weight: 1,
  async run(scenario) {
    const { nodes, random } = scenario
    if (nodes.brokers.length === 3) await random.pick([addNode, addCore]).run(scenario)

    const rack = rackOf(random.pick(nodes.brokers))
    const lost = nodes.brokers.filter((broker) => rackOf(broker) === rack)
    scenario.note(rack)
    await scenario.configure(CLUSTER, { 'odradek.heal.after.ms': '1000' })
    await scenario.disconnect()

    for (const { node } of lost) node.kill()
    await scenario.sleep(8000)
    for (const broker of lost) broker.boot(broker.node.restart())

    await nodes.settle()
    await nodes.until('the replicas are spread again', () => findUnsafe(scenario).length === 0)
    await scenario.configure(CLUSTER, { 'odradek.heal.after.ms': '-1' })
    return 'done'
  }
}

const emptyNode: Step = {
  name: 'empty a node that runs or is down, and let it take replicas again',
  weight: 1,
  async run(scenario) {
    const { nodes, random } = scenario
    if (countMachines(nodes.brokers) <= 3 && (await addNode.run(scenario)) === 'skipped') return 'skipped'

    const cores = pickMachine(scenario)
    const ids = cores.map(({ id }) => id)
    const placements = () =>
      [...nodes.image.topics()].flatMap(({ partitions }) => Array.from(partitions.entries(), ([, one]) => one))
    const hasOnlyCopy = placements().some(({ replicas }) => replicas.every((id) => ids.includes(id)))
    const stopped = !hasOnlyCopy && random.chance(0.5) ? cores : []
    scenario.note({ ids, isDown: stopped.length > 0 })

    await scenario.configure(CLUSTER, { 'odradek.balance.enable': 'true' })
    for (const core of stopped) await stop(core)
    await scenario.disconnect()
    await runTask(await planBalancing(clientsOf(scenario), { measureMs: 0, without: new Set([ids[0]]) }), {
      signal: new AbortController().signal,
      onProgress() {}
    })
    for (const core of stopped) core.boot(core.node.restart())
    await scenario.configure(CLUSTER, { 'odradek.balance.enable': 'false' })

    await scenario.admin.createTopics([{ name: 'probe', numPartitions: BROKERS_MAX, replicationFactor: 1 }])
    const misplaced = placements().filter(({ replicas }) => replicas.some((id) => ids.includes(id)))
    assert.deepEqual(misplaced, [], 'the emptied node has no replica')
    await scenario.admin.deleteTopics(['probe'])

    for (const id of ids) await scenario.configure({ type: 'BROKER', name: String(id) }, { 'cordoned.log.dirs': '' })
    return await balance(scenario)
  }
}

const salvageReplica: Step = {
  name: "salvage a copy of a stopped node's log, which may lack its last segment",
  weight: 1,
  async run(scenario) {
    const { nodes, random } = scenario
    const picked = scenario.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    const brokerId = random.pick(nodes.image.partition(name, 0)!.replicas)
    const broker = nodes.brokers.find(({ id }) => id === brokerId)!
    await stop(broker)

    const world = broker.node.restart()
    const folder = await copyLog(world.disk, { directory: broker.properties['log.dirs'], name: `${name}-0` })
    const segments = (await world.disk.readdir(folder)).filter((file) => file.endsWith('.log'))
    const isDamaged = segments.length > 1 && random.chance(0.5)
    if (isDamaged) await world.disk.unlink(`${folder}/${segments.at(-1)}`)
    scenario.note({ name, brokerId, isDamaged })

    const { signal } = new AbortController()
    const log = await openSalvage({ disk: world.disk, folder, store: nodes.store?.connect(world.timers), signal })
    const rows = await Array.fromAsync(log.records(), ({ offset, key, value }) => ({
      offset,
      key: String(key),
      value: value && String(value)
    }))
    broker.boot(world)

    // The last segment may have been empty.
    if (isDamaged && log.leftOut.length > 0) return 'done'
    assert.deepEqual(log.leftOut, [])
    assert.deepEqual(lastingRows({ ...topic, partitions: [rows] }, 0), lastingRows(topic, 0))
    return 'done'
  }
}

async function stop(broker: SimServer): Promise<void> {
  await broker.server?.shutdown()
  broker.node.kill()
}

/** Copies the folder of a log, and the checkpoints beside it. Returns the new folder. */
async function copyLog(disk: Disk, { directory, name }: { directory: string; name: string }): Promise<string> {
  await disk.removeTree(COPY)
  await disk.mkdir(`${COPY}/${name}`)

  const checkpoints = (await disk.readdir(directory)).filter((file) => file.endsWith('-checkpoint'))
  const files = (await disk.readdir(`${directory}/${name}`)).map((file) => `${name}/${file}`)
  for (const path of [...checkpoints, ...files]) {
    await disk.writeFileAtomic(`${COPY}/${path}`, await disk.readFile(`${directory}/${path}`))
  }
  return `${COPY}/${name}`
}

export const machineSteps = [addNode, addCore, changeRack, removeNode, loseRack, emptyNode, salvageReplica]
