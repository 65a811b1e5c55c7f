// What people change without the file. Each change also enters its facts in the state.
import { HOUR_MS, parseAcl } from '../operator.ts'
import { CONNECTOR_VALUES, FIELDS, pickAcl, pickSetting, TOPICS, USERS } from './edits.ts'
import { findFacts, hasTopic, register, remove, type State } from './model.ts'
import { PASSWORDS } from './passwords.ts'
import { toAvro } from './render.ts'
import type { Scenario } from './scenario.ts'

const DEFAULTS = {
  'log.retention.ms': [String(HOUR_MS), String(48 * HOUR_MS), '-1', null],
  'log.cleanup.policy': ['compact', 'compact,delete', null]
}

export async function changeByHand(scenario: Scenario): Promise<void> {
  const ofServices =
    scenario.services === undefined ? [] : [changeSubjects, changeSubjects, changeSubjects, changeConnector]
  const state = { ...scenario.state }

  await scenario.random.pick([
    changeTopic,
    changeTopic,
    changeTopic,
    changeDefault,
    addAcl,
    changePassword,
    ...ofServices
  ])(scenario, state)
  await scenario.settle(state)
}

async function changeTopic({ random, cluster: { admin } }: Scenario, state: State): Promise<void> {
  const name = random.pick(TOPICS)

  if (!hasTopic(state, name)) {
    await admin.createTopics([{ name, numPartitions: 2, replicationFactor: 3 }])
    Object.assign(state, { [`topic ${name} partitions`]: '2', [`topic ${name} replicas`]: '3' })
  } else if (random.chance(0.2)) {
    await admin.deleteTopics([name])
    remove(state, new RegExp(`^topic ${name} `))
  } else {
    const [setting, value] = pickSetting(random)
    await admin.incrementalAlterConfigs([{ type: 'TOPIC', name, ops: [{ name: setting, value }] }])
    state[`topic ${name} ${setting}`] = value
  }
}

export async function changeDefault({ random, cluster: { admin } }: Scenario, state: State): Promise<void> {
  const [name, values] = random.pick(Object.entries(DEFAULTS))
  const value = random.pick(values)
  await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name, value }] }])

  if (value === null) delete state[`brokers ${name}`]
  else state[`brokers ${name}`] = value
}

async function addAcl({ random, cluster: { admin } }: Scenario, state: State): Promise<void> {
  const acl = pickAcl(random, random.pick([...USERS, 'cay']))
  await admin.createAcls([parseAcl(acl)])
  state[`acl ${acl}`] = 'yes'
}

async function changePassword({ random, cluster: { admin } }: Scenario, state: State): Promise<void> {
  const [user, bits, password] = [random.pick(USERS), random.pick([256, 512] as const), random.pick(PASSWORDS)]
  const fact = `password ${user} ${bits}`
  const upsert = fact in state && random.chance(0.3) ? undefined : { password }
  await admin.alterUserScramCredentials([{ user, mechanism: `SCRAM-SHA-${bits}`, upsert }])

  if (upsert === undefined) delete state[fact]
  else state[fact] = password
}

async function changeSubjects({ random, services }: Scenario, state: State): Promise<void> {
  if (random.chance(0.4)) {
    const item = { fields: random.pick(FIELDS) }
    if (register(state, 'item', item))
      await services?.call('registry', 'POST /subjects/item/versions', toAvro('item', item))
    return
  }

  const isPermanent = random.chance(0.3)
  for (const name of isPermanent || random.chance(0.7) ? ['order', 'item'] : ['order']) {
    if (remove(state, new RegExp(`^schema ${name} `))) await services?.call('registry', `DELETE /subjects/${name}`)
    if (isPermanent && remove(state, new RegExp(`^last ${name}$`))) {
      await services?.call('registry', `DELETE /subjects/${name}?permanent=true`)
    }
  }
}

async function changeConnector({ random, services }: Scenario, state: State): Promise<void> {
  if (findFacts(state, /^connector feed /).length === 0) return

  if (random.chance(0.2)) {
    await services?.call('worker', 'DELETE /connectors/feed')
    remove(state, /^connector feed /)
  } else if (random.chance(0.4)) {
    await services?.call('worker', 'PUT /connectors/feed/pause')
    state['connector feed state'] = 'paused'
  } else {
    const [name, values] = random.pick(Object.entries(CONNECTOR_VALUES))
    state[`connector feed ${name}`] = random.pick(values)
    await services?.call('worker', 'PATCH /connectors/feed/config', { [name]: state[`connector feed ${name}`] })
  }
}
