// The topic settings that make a broker check records against a schema registry: Confluent's, Redpanda's, and Odradek's
// own with the level `decode`. The strictest of them counts.

import { configInvalid, invalidValue } from './config-error.ts'
import { type OwnTopicSettings, STRATEGIES } from './own-settings.ts'

export type RecordPart = 'key' | 'value'
export type SubjectNameStrategy = 'TopicName' | 'RecordName' | 'TopicRecordName'

export interface SchemaRule {
  readonly part: RecordPart
  readonly strategy: SubjectNameStrategy
  /** The bytes must also decode by their schema. */
  readonly decodes: boolean
}

interface Settings {
  get<Name extends keyof OwnTopicSettings>(name: Name): OwnTopicSettings[Name]
}

const PARTS = ['key', 'value'] as const
const STRATEGY = /^(?:io\.confluent\.kafka\.serializers\.subject\.)?(TopicName|RecordName|TopicRecordName)Strategy$/

export const isStrategySetting = (name: string): boolean => name.endsWith('.subject.name.strategy')

export function parseStrategy(name: string, text: string): SubjectNameStrategy {
  const match = STRATEGY.exec(text.trim())
  if (match === null) throw invalidValue(name, text, `String must be ${STRATEGIES}`)
  return match[1] as SubjectNameStrategy
}

function strategies(config: Settings, part: RecordPart): SubjectNameStrategy[] {
  return ([`redpanda.${part}.subject.name.strategy`, `confluent.${part}.subject.name.strategy`] as const).flatMap(
    (name) => {
      const text = config.get(name)
      return text === null ? [] : [parseStrategy(name, text)]
    }
  )
}

export function checkSchemaValidation(config: Settings): void {
  for (const part of PARTS) {
    if (new Set(strategies(config, part)).size > 1) {
      throw configInvalid(
        `confluent.${part}.subject.name.strategy and redpanda.${part}.subject.name.strategy differ: set only one of them.`
      )
    }
  }
}

/** Undefined for a topic whose records are not checked. */
export function schemaRules(config: Settings): readonly SchemaRule[] | undefined {
  const rules = PARTS.flatMap((part): SchemaRule[] => {
    const level = config.get(`odradek.${part}.schema.validation`)
    const isOn =
      level !== 'none' ||
      config.get(`confluent.${part}.schema.validation`) ||
      config.get(`redpanda.${part}.schema.id.validation`)
    return isOn ? [{ part, strategy: strategies(config, part)[0] ?? 'TopicName', decodes: level === 'decode' }] : []
  })
  return rules.length === 0 ? undefined : rules
}
