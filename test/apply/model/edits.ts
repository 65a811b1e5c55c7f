// How people write and change their file.
import type { Prng } from '@odradek/base'
import { HOUR_MS } from '../operator.ts'
import { DOTTED_RATE, expect, MIN_ISR, minIsr, type TopicEntry } from './model.ts'
import { PASSWORDS } from './passwords.ts'
import type { Scenario } from './scenario.ts'

export const TOPICS = ['a', 'b', 'c']
export const USERS = ['ann', 'bob']
const VALUES: Readonly<Record<string, readonly string[]>> = {
  'retention.ms': [String(HOUR_MS), String(24 * HOUR_MS), '-1'],
  'cleanup.policy': ['delete', 'compact', 'compact,delete'],
  'flush.ms': ['9223372036854775807', '9223372036854775806'],
  'max.message.bytes': ['21971520', '1000000'],
  [MIN_ISR]: ['1', '1', '2']
}
export const FIELDS = ['int id', 'int id note', 'int id note size']
export const CONNECTOR_VALUES = { rate: ['1', '2'], 'transforms.tokens.exclude': ['t', 'u'], password: PASSWORDS }

export function pickSetting(random: Prng): [string, string] {
  const name = random.pick(['retention.ms', 'cleanup.policy', ...Object.keys(VALUES)])
  return [name, random.pick(VALUES[name])]
}

export const pickAcl = (random: Prng, user: string): string =>
  `${random.pick(['ALLOW', 'ALLOW', 'DENY'])} ${user} ${random.pick(['READ TOPIC a', 'WRITE TOPIC b-', 'READ GROUP g'])}`

/** Each edit gets the entry of a topic, which it may ignore. */
const EDITS: readonly ((topic: TopicEntry, scenario: Scenario, name: string) => unknown)[] = [
  (topic, { random, state }, name) => {
    topic.partitions = Math.max(1, Number(state[`topic ${name} partitions`] ?? 1) + random.pick([1, 1, 1, 0, -1]))
  },
  (topic, { random }) => {
    topic.replicas = random.pick([1, 2, 3])
  },
  (topic, { random }) => Object.assign(topic.configs, Object.fromEntries([pickSetting(random), pickSetting(random)])),
  (topic, { random }) => Object.assign(topic.configs, Object.fromEntries([pickSetting(random)])),
  (topic, { random }) => Object.assign(topic.configs, { [pickSetting(random)[0]]: null }),
  (topic, { random }) => Object.assign(topic.configs, { [random.pick(['retention.ms', 'cleanup.policy'])]: null }),
  (topic, { random }) => delete topic.configs[pickSetting(random)[0]],
  (topic, { file, random }, name) => {
    if (random.chance(0.5)) topic.isDeleted = !topic.isDeleted
    else if (Object.keys(file.topics).length > 1) delete file.topics[name]
  },
  (_, { file, random }) => {
    const user = random.pick(USERS)
    const acls = Array.from({ length: random.below(4) }, () => pickAcl(random, user))
    file.users[user] = {
      acls,
      rate: random.pick([undefined, 1000, 2000]),
      password: random.pick([undefined, ...PASSWORDS])
    }
  },
  (_, { file, random }) => {
    const user = file.users[random.pick(USERS)]
    if (user !== undefined && !user.isDeleted) user.password = random.pick(PASSWORDS)
  },
  (_, { file, random }) => {
    const user = random.pick(USERS)
    if (random.chance(0.5)) file.users[user] = { acls: [], isDeleted: true }
    else delete file.users[user]
  }
]

const EDITS_OF_SERVICES: readonly ((scenario: Scenario) => unknown)[] = [
  ({ file, random }) => {
    file.subjects.item = { fields: random.pick([...FIELDS, 'string id']) }
  },
  ({ file, random, state }) => {
    const itemVersion = Math.max(1, Number(state['last item'] ?? 0) + random.pick([0, 0, 1]))
    file.subjects.order = { fields: random.pick(FIELDS), itemVersion }
  },
  ({ file, random }) => {
    for (const name of random.pick([['order'], ['item'], ['order', 'item']] as const)) {
      if (random.chance(0.8)) file.subjects[name] = { fields: FIELDS[0], isDeleted: true }
      else delete file.subjects[name]
    }
  },
  ({ file, random }) => {
    const named = Object.entries(CONNECTOR_VALUES).filter(() => random.chance(0.6))
    const configs = Object.fromEntries(named.map(([name, values]) => [name, random.pick([...values, null])]))
    if (random.chance(0.1)) configs.rate = 'fast'

    const state = random.pick([undefined, undefined, 'running', 'paused', 'stopped'])
    file.connectors.feed = { configs, state, isDeleted: random.chance(0.15) }
  }
]

/** The first topics have all settings, so that most edits change a value of a topic with records. */
export function writeFirstFile({ file, random, services }: Scenario): void {
  for (const name of ['a', 'b']) {
    const configs = Object.entries(VALUES).map(([setting, values]) => [setting, random.pick(values)])
    file.topics[name] = { partitions: 1, replicas: random.pick([1, 2]), configs: Object.fromEntries(configs) }
  }
  file.users.ann = { acls: [], password: random.pick(PASSWORDS) }
  if (services === undefined) return

  file.subjects = { order: { fields: FIELDS[0], itemVersion: 1 }, item: { fields: FIELDS[0] } }
  file.connectors.feed = { configs: { rate: '1', password: PASSWORDS[0] } }
}

export function edit(scenario: Scenario): void {
  const { file, random } = scenario
  fixErrors(scenario)

  for (let left = 1 + random.below(4); left > 0; left--) {
    const name = random.pick(TOPICS)
    file.topics[name] ??= { configs: {} }
    random.pick(EDITS)(file.topics[name], scenario, name)
  }
  for (let left = scenario.services === undefined ? 0 : random.below(3); left > 0; left--)
    random.pick(EDITS_OF_SERVICES)(scenario)

  const mistake = random.pick([{ 'retention.hours': '1' }, { 'retention.hours': null }, { 'compression.type': 'zip' }])
  const kept = Object.values(file.topics).filter(({ isDeleted }) => !isDeleted)
  if (kept.length > 0 && random.chance(0.08)) Object.assign(random.pick(kept).configs, mistake)

  const user = file.users[random.pick(USERS)]
  if (user !== undefined && !user.isDeleted && random.chance(0.04)) user.rate = DOTTED_RATE
}

/** Follows the advice of the refusals. */
export function fixErrors({ file, state }: Scenario): void {
  for (const [name, topic] of Object.entries(file.topics)) {
    delete topic.configs['retention.hours']
    delete topic.configs['compression.type']
    topic.partitions &&= Math.max(topic.partitions, Number(state[`topic ${name} partitions`] ?? 1))

    const isTooHigh = minIsr(expect(file, state, {}).state, name) > (topic.replicas ?? Infinity)
    if (isTooHigh) topic.configs[MIN_ISR] = '1'
  }
  for (const user of Object.values(file.users)) {
    if (user.rate === DOTTED_RATE) user.rate = 2000
  }
  if (file.connectors.feed?.configs.rate === 'fast') file.connectors.feed.configs.rate = '1'

  for (const name of ['order', 'item'] as const) {
    if (expect(file, state, {}).isWrong) delete file.subjects[name]
  }
}
