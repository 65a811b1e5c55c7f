// What an operator believes about a file and a cluster. It shares no code with the product.
import type { Facts } from '../operator.ts'

export interface TopicEntry {
  partitions?: number
  replicas?: number
  configs: Record<string, string | null>
  isDeleted?: boolean
}

export interface UserEntry {
  /** Such as `ALLOW ann READ TOPIC a`. */
  acls: string[]
  rate?: number | typeof DOTTED_RATE
  password?: string
  isDeleted?: boolean
}

export interface SubjectEntry {
  /** The fields of a record, such as `int id note`: the type of `id`, and the optional fields after it. */
  fields: string
  /** The version of the subject `item` that it refers to. */
  itemVersion?: number
  isDeleted?: boolean
}

export interface ConnectorEntry {
  configs: Record<string, string | null>
  state?: string
  isDeleted?: boolean
}

export interface File {
  /** The file is applied with --complete. */
  isComplete?: boolean
  topics: Record<string, TopicEntry>
  users: Record<string, UserEntry>
  /** `order` refers to `item`. */
  subjects: { item?: SubjectEntry; order?: SubjectEntry }
  connectors: Record<string, ConnectorEntry>
}

/**
 * Each fact has one name:
 * `topic a partitions`, `brokers log.retention.ms`, `acl ALLOW ann READ TOPIC a`, `rate ann`, `password ann 512`,
 * `connector feed state`, `schema item 2` for a version that is not deleted, and `last item` for the highest number.
 */
export type State = Record<string, string>

export interface Expectation {
  readonly state: State
  /** The file asks for what no flag allows. */
  isWrong: boolean
  needsConsent: boolean
  deletes: boolean
  movesReplicas: boolean
}

/** Two thousand, as people in many countries write it. */
export const DOTTED_RATE = '2.000'
export const MIN_ISR = 'min.insync.replicas'

export function toState({ topics, acls, quotas }: Facts): State {
  const state: State = {}
  for (const [name, { partitions, replicas, configs }] of Object.entries(topics)) {
    const facts = { partitions, replicas, ...configs }
    for (const [fact, value] of Object.entries(facts)) state[`topic ${name} ${fact}`] = String(value)
  }
  for (const acl of acls) state[`acl ${acl}`] = 'yes'
  for (const [user, { producer_byte_rate: rate }] of Object.entries(quotas)) state[`rate ${user}`] = String(rate)
  return state
}

export const hasTopic = (state: State, name: string): boolean => `topic ${name} partitions` in state

export const policy = (state: State, name: string): string =>
  state[`topic ${name} cleanup.policy`] ?? state['brokers log.cleanup.policy'] ?? 'delete'

export const minIsr = (state: State, name: string): number => Number(state[`topic ${name} ${MIN_ISR}`] ?? 1)

/** The age at which a topic removes its records. */
export function retentionMs(state: State, name: string): number {
  const ofBrokers = state['brokers log.retention.ms'] ?? Number(state['brokers log.retention.hours']) * 3_600_000
  const ms = Number(state[`topic ${name} retention.ms`] ?? ofBrokers)
  return ms < 0 || policy(state, name) === 'compact' ? Infinity : ms
}

export const findFacts = (state: State, start: RegExp): string[] =>
  Object.keys(state).filter((fact) => start.test(fact))

/** Returns whether there was such a fact. */
export function remove(state: State, start: RegExp): boolean {
  const facts = findFacts(state, start)
  for (const fact of facts) delete state[fact]
  return facts.length > 0
}

/** Whether a plan can see a difference. Kafka tells that a password exists, and not which it is. */
export function differs(before: State, after: State): boolean {
  const see = (state: State, fact: string) => (fact.startsWith('password ') ? fact in state : state[fact])
  return Object.keys({ ...before, ...after }).some((fact) => see(before, fact) !== see(after, fact))
}

/** `records` has the number of records of each topic. */
export function expect(file: File, before: State, records: Readonly<Record<string, number>>): Expectation {
  const result = { state: { ...before }, isWrong: false, needsConsent: false, deletes: false, movesReplicas: false }

  for (const [name, topic] of Object.entries(file.topics)) {
    if (!topic.isDeleted)
      expectTopic(result, name, topic, { hasRecords: records[name] > 0, isComplete: file.isComplete })
    else if (remove(result.state, new RegExp(`^topic ${name} `))) result.deletes = true
  }
  for (const [name, user] of Object.entries(file.users)) expectUser(result, name, user)
  expectSubjects(result, file.subjects)
  for (const [name, connector] of Object.entries(file.connectors)) expectConnector(result, name, connector)
  if (file.isComplete) expectComplete(result, file, before)
  return result
}

/** Undeclared secrets are removed with consent, and connectors run by default. */
function expectComplete(result: Expectation, { users, connectors }: File, before: State): void {
  for (const [name, { password }] of Object.entries(users)) {
    if (password === undefined && remove(result.state, new RegExp(`^password ${name} `))) result.needsConsent = true
  }
  for (const [name, { configs, state = 'running', isDeleted }] of Object.entries(connectors)) {
    if (isDeleted) continue
    result.state[`connector ${name} state`] = state
    if (configs.password) continue
    delete result.state[`connector ${name} password`]
    result.needsConsent ||= `connector ${name} password` in before
  }
}

function setAll(state: State, owner: string, configs: TopicEntry['configs']): void {
  for (const [setting, value] of Object.entries(configs)) {
    if (value === null) delete state[`${owner} ${setting}`]
    else state[`${owner} ${setting}`] = value
  }
}

function expectTopic(
  result: Expectation,
  name: string,
  topic: TopicEntry,
  { hasRecords, isComplete }: { hasRecords: boolean; isComplete?: boolean }
): void {
  const { state } = result
  const { partitions, replicas, configs } = topic
  const before = { ...state }
  const key = (fact: string) => `topic ${name} ${fact}`

  state[key('partitions')] = String(partitions ?? before[key('partitions')] ?? 1)
  state[key('replicas')] = String(replicas ?? before[key('replicas')] ?? 1)
  const kept = minIsr(state, name) === 2 ? `|${MIN_ISR}$` : ''
  if (isComplete) remove(state, new RegExp(`^topic ${name} (?!partitions$|replicas$${kept})`))
  setAll(state, `topic ${name}`, configs)
  result.isWrong ||= 'retention.hours' in configs || configs['compression.type'] === 'zip'
  if (!hasTopic(before, name)) return

  const growth = (fact: string) => Number(state[key(fact)]) - Math.max(...before[key(fact)].split(',').map(Number))
  const isCompacted = (when: State) => policy(when, name).includes('compact')
  const removesMore =
    retentionMs(state, name) < retentionMs(before, name) || (isCompacted(state) && !isCompacted(before))
  const moves = state[key('replicas')] !== before[key('replicas')]

  result.isWrong ||= growth('partitions') < 0 || (moves && minIsr(state, name) > Number(replicas))
  result.movesReplicas ||= moves
  result.needsConsent ||= hasRecords && (removesMore || growth('partitions') > 0 || growth('replicas') < 0)
}

function expectUser(result: Expectation, name: string, { acls, rate, password, isDeleted }: UserEntry): void {
  const { state } = result
  const hadRights = remove(state, new RegExp(`^(acl \\w+ ${name} |rate ${name}$)`))
  if (isDeleted) {
    if (remove(state, new RegExp(`^password ${name} `)) || hadRights) result.deletes = true
    return
  }

  for (const acl of acls) state[`acl ${acl}`] = 'yes'
  if (rate !== undefined) state[`rate ${name}`] = String(rate)
  result.isWrong ||= rate === DOTTED_RATE
  if (password === undefined) return

  // The old password works with no mechanism.
  state[`password ${name} 512`] = password
  state[`password ${name} 256`] &&= password
}

export const describeSchema = ({ fields, itemVersion }: SubjectEntry): string =>
  itemVersion === undefined ? fields : `${fields} with item ${itemVersion}`

/** Returns false for an incompatible schema, which is one with another type of `id`. An earlier version counts. */
export function register(state: State, name: string, subject: SubjectEntry): boolean {
  const versions = findFacts(state, new RegExp(`^schema ${name} `)).map((fact) => state[fact])
  if (versions.includes(describeSchema(subject))) return true
  if (versions.some((version) => version.split(' ')[0] !== subject.fields.split(' ')[0])) return false

  // The number of a deleted version is not used again.
  const version = String(Number(state[`last ${name}`] ?? 0) + 1)
  Object.assign(state, { [`last ${name}`]: version, [`schema ${name} ${version}`]: describeSchema(subject) })
  return true
}

function expectSubjects(result: Expectation, { item, order }: File['subjects']): void {
  const { state } = result
  for (const [name, subject] of Object.entries({ item, order })) {
    if (subject?.isDeleted && remove(state, new RegExp(`^schema ${name} `))) result.deletes = true
    if (subject !== undefined && !subject.isDeleted && !register(state, name, subject)) result.isWrong = true
  }

  const referred = findFacts(state, /^schema order /).map((fact) => state[fact].split(' ').at(-1))
  result.isWrong ||= referred.some((version) => !(`schema item ${version}` in state))
}

function expectConnector(result: Expectation, name: string, connector: ConnectorEntry): void {
  const { state } = result
  const owner = `connector ${name}`
  if (connector.isDeleted) {
    if (remove(state, new RegExp(`^${owner} `))) result.deletes = true
    return
  }

  // The file's settings replace all but the secrets.
  remove(state, new RegExp(`^${owner} (?!state$|password$)`))
  setAll(state, owner, connector.configs)
  state[`${owner} state`] = connector.state ?? state[`${owner} state`] ?? 'running'
  result.isWrong ||= connector.configs.rate === 'fast'
}
