// With --complete, a declared topic has exactly the overrides of its declaration, and those that a program or another
// feature manages. Each other override becomes an explicit reset before planning, so it passes the same validation and
// needs the same consent as a declared `null`.
import { holdsBrokerState } from '@odradek/base'
import {
  DEAD_LETTER_SETTINGS,
  isRestoreMark,
  isSameSetting,
  PAUSE_SETTINGS,
  RECORDED_DECLARATIONS,
  type RecordedDeclarations,
  readRecordedDeclarations
} from '@odradek/protocol'
import { guardedContent, REMOTE_STORAGE, RETENTION } from '../../cluster/topic-changes.ts'
import { contentByName } from '../../cluster/topic-owners.ts'
import { findOwningQueue } from '../../queues/queues.ts'
import type { DeclaredTopic } from '../declarations.ts'
import { type Draft, operational } from './draft.ts'
import { type TopicState, toResource } from './topic-state.ts'

interface FoundTopic {
  topic: DeclaredTopic
  readonly state: TopicState
}

interface TopicFacts {
  readonly overrides: ReadonlyMap<string, { readonly value: string | null }>
  readonly belongsToQueue: boolean
  /** Empty on brokers that record no declarations. */
  readonly recorded: RecordedDeclarations
}

export async function addResets(draft: Draft, found: readonly FoundTopic[]): Promise<FoundTopic[]> {
  const { admin } = draft.clients
  const resources = found.map(({ topic }) => toResource(topic))
  const { values, errors } = await admin.describeConfigs(resources, { names: [RECORDED_DECLARATIONS] }).outcomes()

  const completed: FoundTopic[] = []
  for (const { topic, state } of found) {
    const config = values.get(`TOPIC:${topic.name}`)
    if (config === undefined) {
      draft.fail(topic, `cannot read the topic ${topic.name}`, errors.get(`TOPIC:${topic.name}`))
      continue
    }

    const record = config.entries.get(RECORDED_DECLARATIONS)?.value ?? ''
    const recorded = readRecordedDeclarations(new Map([[RECORDED_DECLARATIONS, record]]))
    // If the lookup fails, the topic may belong to a queue, and keeps the queue's settings.
    const belongsToQueue = (await findOwningQueue(admin, topic.name).catch(operational)) !== undefined
    completed.push({ topic: withResets(topic, { overrides: state.own, belongsToQueue, recorded }), state })
  }
  return completed
}

function withResets(topic: DeclaredTopic, facts: TopicFacts): DeclaredTopic {
  if (topic.isReference || topic.isQueueTopic) return topic

  const resets = [...facts.overrides.keys()].filter(
    (setting) => !isDeclaredByProgram(topic, setting, facts) && !isManagedElsewhere(topic, setting, facts)
  )
  return { ...topic, configs: { ...Object.fromEntries(resets.map((setting) => [setting, null])), ...topic.configs } }
}

function isDeclaredByProgram(topic: DeclaredTopic, setting: string, { overrides, recorded }: TopicFacts): boolean {
  const value = overrides.get(setting)?.value ?? null
  const isValue = (declared: string | null | undefined) => declared !== undefined && isSameSetting(declared, value)

  // This includes the value that an operator has set for a program without AlterConfigs.
  if (recorded.hasDeadLetters && isValue(DEAD_LETTER_SETTINGS[setting])) return true
  // A record outlasts its declaration, so a `topic()` in the files could otherwise never remove a setting.
  return !topic.isFromProgram && isValue(recorded.settings.get(setting)?.value)
}

function isManagedElsewhere({ name }: DeclaredTopic, setting: string, facts: TopicFacts): boolean {
  const { overrides, belongsToQueue } = facts
  const isBeingRestored = isRestoreMark(Number(overrides.get('retention.ms')?.value))
  if (isBeingRestored || holdsBrokerState(name) || setting.endsWith('.throttled.replicas')) return true
  if (PAUSE_SETTINGS.includes(setting)) return true

  // A growing cluster gives this minimum to each new topic with three replicas.
  if (setting === 'min.insync.replicas') return overrides.get(setting)?.value === '2'
  // A cluster can enable tiering for each new topic, and disabling it deletes the remote segments.
  if (setting === REMOTE_STORAGE) return overrides.get(setting)?.value?.toLowerCase() === 'true'
  if (setting === 'odradek.deliver.at.enable' || setting === 'segment.bytes') return belongsToQueue
  if (setting === 'segment.ms' || setting === 'max.message.bytes') {
    return (belongsToQueue && name.endsWith('.failed')) || name.endsWith('.set-aside')
  }

  const holdsState = belongsToQueue || (guardedContent(name) ?? contentByName(name)) !== undefined
  return holdsState && RETENTION.some((each) => each === setting)
}
