// Filter and ContentBasedRouter: an expression drops a record, or chooses its topic.

import { DataError } from '../../data/schema.ts'
import { type ConnectValue, describeKind } from '../../data/value.ts'
import type { ConnectRecord } from '../../record.ts'
import { required, type Settings, wholePattern } from '../../settings.ts'
import { chooseDefaulted, type Transform, type TransformContext } from '../transform.ts'
import { compileGroovy } from './groovy.ts'
import { scriptSettings } from './settings.ts'

export function scriptFilter(settings: Settings, context?: TransformContext): Transform {
  return scripted(settings, 'condition', context, (record, result) => {
    if (typeof result !== 'boolean') throw new DataError(`The condition returns ${describeKind(result)}, not a boolean`)
    return result ? record : null
  })
}

export function contentBasedRouter(settings: Settings, context?: TransformContext): Transform {
  return scripted(settings, 'topic.expression', context, (record, topic) => {
    if (topic === null) return record
    if (typeof topic !== 'string')
      throw new DataError(`The topic expression returns ${describeKind(topic)}, not a string`)
    return { ...record, topic }
  })
}

function scripted(
  settings: Settings,
  setting: string,
  context: TransformContext | undefined,
  apply: (record: ConnectRecord, result: ConnectValue) => ConnectRecord | null
): Transform {
  scriptSettings.get(settings, 'language')
  const evaluate = compileGroovy(required(settings, setting), setting, chooseDefaulted(context))
  const topics = scriptSettings.get(settings, 'topic.regex') ? wholePattern(settings, 'topic.regex') : undefined
  const onNull = scriptSettings.get(settings, 'null.handling.mode')
  return (record) => {
    if (topics?.test(record.topic) === false) return record
    if (record.value === null && onNull !== 'evaluate') return onNull === 'keep' ? record : null
    return apply(record, evaluate(record).value)
  }
}
