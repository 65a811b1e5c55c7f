// With --complete, a declared topic has exactly the overrides of its declaration. Each other override becomes an
// explicit reset before planning, so it passes the same validation and needs the same consent as a declared `null`.
import { holdsBrokerState } from '@odradek/base'
import { isRestoreMark, PAUSE_SETTINGS } from '@odradek/protocol'
import { guardedContent, REMOTE_STORAGE, RETENTION } from '../../cluster/topic-changes.ts'
import { contentByName } from '../../cluster/topic-owners.ts'
import type { DeclaredTopic } from '../declarations.ts'

interface TopicFacts {
  readonly overrides: ReadonlyMap<string, { readonly value: string | null }>
  readonly belongsToQueue: boolean
}

export function addResets(topic: DeclaredTopic, facts: TopicFacts): DeclaredTopic {
  if (topic.isReference || topic.isQueueTopic) return topic

  const resets = [...facts.overrides.keys()].filter((setting) => !isManagedElsewhere(topic, setting, facts))
  return { ...topic, configs: { ...Object.fromEntries(resets.map((setting) => [setting, null])), ...topic.configs } }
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
