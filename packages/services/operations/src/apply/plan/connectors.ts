// Plans the connectors. The declared settings replace all settings of the connector, as in Connect's REST API. Only
// undeclared secrets are kept, because an export omits secrets.
import { findDifferences, toPresent } from '@odradek/client/internal'
import { isSecret } from '../../secrets.ts'
import type { DeclaredConnector } from '../declarations.ts'
import { type Connector, connectorPath, unlessMissing, Worker } from '../worker.ts'
import { type Change, type Draft, operational, type Report } from './draft.ts'

const ACTIONS = { running: '/resume', paused: '/pause', stopped: '/stop' }
type TargetState = keyof typeof ACTIONS

/** Such as `topics`, `kafka.topic` and `errors.deadletterqueue.topic.name`. */
const TOPIC_SETTING = /(^|\.)topics?(\.name)?$/
/** In a name with an alias such as `maskPassword`, the alias indicates a secret only if the setting can hold one. */
const ALIAS = /^(transforms|predicates|topic\.creation)\.[^.]+\.(?!.*(value|key|salt|replacement))/

/** A config provider reference is not a secret, because the worker resolves it. */
export function isHidden(name: string, value: string, passwords: Connector['passwords']): boolean {
  const mayBeSecret = passwords.has(name) || isSecret(name.replace(ALIAS, ''), value)
  return mayBeSecret && !/^(\$\{[^}]+\}|true|false)$/.test(value)
}

export async function planConnectors(draft: Draft, connectors: readonly DeclaredConnector[]): Promise<void> {
  const { connectUrl, world } = draft.clients
  const [first] = connectors
  if (first === undefined) return
  if (connectUrl === undefined) {
    return draft.refuse(first, `the connector ${first.name} needs a Kafka Connect worker: specify one with --connect`)
  }

  const worker = new Worker(connectUrl, world)

  // This only checks that a worker responds. Each connector is read by name, because the list may hide some.
  const names = await worker.listNames().catch(operational)
  if (names instanceof Error) return draft.fail(first, 'cannot read the connectors', names)

  for (const connector of connectors) {
    try {
      const present = await worker.read(connector.name)
      if (!connector.isDeleted) {
        await planConnector(draft, draft.isComplete ? withDefaults(connector, present) : connector, { worker, present })
        await markDeletedTopics(draft, connector, { worker, present })
      } else if (present !== undefined) planDeletion(draft, connector, worker)
    } catch (error) {
      draft.fail(connector, `cannot check the connector ${connector.name}`, operational(error))
    }
  }
  noteRenamings(draft)
}

/** With --complete, a connector runs unless it declares another state, and its undeclared secrets are removed. */
function withDefaults(connector: DeclaredConnector, present: Connector | undefined): DeclaredConnector {
  const resets = Object.fromEntries(Object.keys(present?.configs ?? {}).map((setting) => [setting, null]))
  return { ...connector, state: connector.state ?? 'running', configs: { ...resets, ...connector.configs } }
}

/** Adds a note for a possible rename, because offsets are stored under the connector's name. */
function noteRenamings({ changes, notes }: Draft): void {
  const listNames = (action: Change['action']) =>
    changes.filter((change) => change.kind === 'connector' && change.action === action).map(({ name }) => name)

  const deleted = listNames('delete').join(' or ')
  for (const name of deleted === '' ? [] : listNames('create'))
    notes.push({ kind: 'connector', name, text: `starts over, without the offsets of ${deleted}` })
}

interface PlanContext {
  readonly worker: Worker
  readonly present: Connector | undefined
}

/** Deleting a topic that a connector still reads or writes counts as a loss, and needs consent. */
async function markDeletedTopics(draft: Draft, connector: DeclaredConnector, { worker, present }: PlanContext) {
  const deletions = draft.changes.filter(({ kind, action }) => kind === 'topic' && action === 'delete')
  if (deletions.length === 0) return

  // A sink uses only the topics in its settings, but a source may choose its topics at runtime.
  const isSink = Boolean(connector.configs.topics || connector.configs['topics.regex'])
  const active = present === undefined || isSink ? [] : await worker.listActiveTopics(connector.name)

  for (const deletion of deletions.filter(({ name }) => active.includes(name) || mentionsTopic(connector, name))) {
    draft.addLoss(deletion, `the connector ${connector.name} uses it, and would fail or create it again`)
  }
}

function mentionsTopic({ configs }: DeclaredConnector, topic: string): boolean {
  return Object.entries(configs).some(([setting, value]) => {
    if (!value) return false
    if (TOPIC_SETTING.test(setting)) return value.split(',').some((name) => name.trim() === topic)

    try {
      return setting === 'topics.regex' && new RegExp(`^(?:${value})$`).test(topic)
    } catch {
      // A pattern that is valid only in Java may match any topic.
      return true
    }
  })
}

/** Returns the connector's new settings, the names of the retained secrets, and the changed settings. */
function mergeConfigs(connector: DeclaredConnector, present: Connector | undefined) {
  const { configs: before = {}, passwords = new Set<string>() } = present ?? {}
  const unnamed = Object.entries(before).filter(([setting]) => !Object.hasOwn(connector.configs, setting))
  const kept = unnamed.filter(([setting, value]) => isHidden(setting, value, passwords))

  const wanted = {
    ...Object.fromEntries(unnamed.map(([setting]) => [setting, null])),
    ...Object.fromEntries(kept),
    ...connector.configs
  }
  return {
    configs: Object.fromEntries(
      Object.entries(wanted).flatMap(([key, value]) => (value === null ? [] : [[key, value]]))
    ),
    secrets: kept.map(([setting]) => setting),
    changed: Object.entries(findDifferences(wanted, toPresent(before)))
  }
}

async function planConnector(
  draft: Draft,
  connector: DeclaredConnector,
  { worker, present }: PlanContext
): Promise<void> {
  const { name } = connector
  const note = (text: string) => draft.notes.push({ kind: 'connector', name, text })

  const before = present?.configs ?? {}
  const { configs, secrets, changed } = mergeConfigs(connector, present)
  const passwords = (await worker.findPasswords(configs)).union(present?.passwords ?? new Set<string>())
  if (secrets.length > 0) note(`keeps ${secrets.join(', ')}, which no file declares; null removes a secret`)

  const presentState = toTargetState(present)
  const state = connector.state === presentState ? undefined : connector.state
  const hasOtherState = present !== undefined && ![connector.state ?? 'running', 'failed'].includes(present.state)
  if (hasOtherState && state === undefined) note(`its state is ${present.state}`)
  for (const text of present?.failures ?? []) draft.faults.push({ name, place: connector.place, text })

  const leavesStop = presentState === 'stopped' && state !== undefined
  draft.connectors.push({ name, configs, secrets, startsTasks: changed.length > 0 || leavesStop })

  const show = (setting: string, value: string | null | undefined) =>
    value == null ? 'none' : isHidden(setting, value, passwords) ? '(hidden)' : value
  const details = changed
    .filter(([setting]) => setting !== 'name' || present !== undefined)
    .map(([key, value]) => `${key}: ${present ? `${show(key, before[key])} -> ` : ''}${show(key, value)}`)
  if (state !== undefined) details.push(`state: ${present ? `${presentState} -> ` : ''}${state}`)

  const action = present === undefined ? 'create' : 'change'

  // An export omits secrets, so the worker may have the only copy.
  const losses = changed
    .filter(([setting, value]) => draft.isComplete && value === null && isHidden(setting, before[setting], passwords))
    .map(([setting]) => `the secret ${setting} is removed`)
  if (details.length === 0 || !draft.add({ action, kind: 'connector', details, losses }, connector)) return

  for (const { name: setting, error } of changed.length > 0 ? await worker.validate(configs) : []) {
    draft.refuse(connector, `${setting} of the connector ${name}: ${error}`, setting)
  }

  draft.step('connectors', async (report) => {
    if (present !== undefined) {
      return await changeConnector(report, connector, { worker, present, hasNewSettings: changed.length > 0 })
    }

    const body = { name, config: configs, ...(state && { initial_state: state.toUpperCase() }) }
    const error = await worker.call('POST', '/connectors', configs, body).then(() => undefined, operational)
    report.add(connector, `create the connector ${name}`, error, ['CONFLICT'])
  })
}

/** The target state of a failed or unassigned connector is `running`. */
function toTargetState(present: Connector | undefined): TargetState {
  return present?.state === 'paused' || present?.state === 'stopped' ? present.state : 'running'
}

async function changeConnector(
  report: Report,
  connector: DeclaredConnector,
  { worker, present, hasNewSettings }: { worker: Worker; present: Connector; hasNewSettings: boolean }
): Promise<void> {
  const { name } = connector
  const attempt = async (what: string, action: () => Promise<unknown>) => {
    if (report.failures.length === 0) await report.attempt(connector, what, action)
  }
  const setState = (state: TargetState) =>
    attempt(`make the connector ${name} ${state}`, () => worker.call('PUT', connectorPath(name, ACTIONS[state])))

  // The connector may have been paused, or a secret changed, since planning.
  const current = (await worker.read(name)) ?? present
  const from = toTargetState(current)
  const to = connector.state ?? from
  if (!hasNewSettings) return await setState(to)

  const { configs } = mergeConfigs(connector, current)
  const save = () => worker.call('PUT', connectorPath(name, '/config'), configs)
  if (from === 'running' && to === 'running') return await attempt(`change the connector ${name}`, save)

  // A paused task keeps its old settings, and would process its backlog with them when resumed.
  if (from !== 'stopped') await setState('stopped')
  await attempt(`change the connector ${name}`, () => worker.waitForTasksToStop(name).then(save))
  if (to !== 'stopped') await setState(to)
}

function planDeletion(draft: Draft, connector: DeclaredConnector, worker: Worker): void {
  const { name } = connector
  if (!draft.add({ action: 'delete', kind: 'connector', details: [] }, connector)) return

  // Delete the connector before the topics that it uses.
  draft.step('connectors', (report) =>
    report.attempt(connector, `delete the connector ${name}`, () =>
      worker.call('DELETE', connectorPath(name)).catch(unlessMissing)
    )
  )
}
