import { configInvalid } from './errors.ts'

export interface SubjectContext {
  readonly topic: string | undefined
  readonly isKey: boolean
  /**
   * The full name of the record or message, or the title of the JSON Schema; throws CONFIG_INVALID for a schema without
   * one.
   */
  readonly recordName: () => string
}

/** Selects the subject of a schema. A function may return undefined; then nothing can be written. */
export type SubjectNameStrategy =
  'TopicName' | 'RecordName' | 'TopicRecordName' | ((context: SubjectContext) => string | undefined)

/** undefined when the strategy needs a topic and there is none. */
export function subjectName(strategy: SubjectNameStrategy, context: SubjectContext): string | undefined {
  const { topic, isKey, recordName } = context
  if (typeof strategy === 'function') return strategy(context)
  switch (strategy) {
    case 'TopicName':
      return topic === undefined ? undefined : `${topic}-${isKey ? 'key' : 'value'}`
    case 'RecordName':
      return recordName()
    case 'TopicRecordName':
      return topic === undefined ? undefined : `${topic}-${recordName()}`
    default:
      throw configInvalid(
        `subjectNameStrategy must be TopicName, RecordName, TopicRecordName or a function, not ${String(strategy)}`
      )
  }
}
