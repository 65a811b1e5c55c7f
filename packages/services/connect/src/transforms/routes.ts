// RegexRouter and Filter.

import type { Replacer } from '@odradek/java'
import { ConfigError, patternSetting } from '../settings.ts'
import { transformSettings } from './settings.ts'
import type { TransformFactory } from './transform.ts'

export const regexRouter: TransformFactory = (settings) => {
  const pattern = patternSetting(settings, 'regex')
  const replacement = transformSettings.RegexRouter.get(settings, 'replacement')
  let replacer: Replacer
  try {
    replacer = pattern.replacer(replacement)
  } catch (error) {
    throw ConfigError.forSetting({ setting: 'replacement', value: replacement, problem: (error as Error).message })
  }
  return (record) => (pattern.whole.test(record.topic) ? { ...record, topic: replacer.first(record.topic) } : record)
}

/** Drops the records that match its predicate; without a predicate, all records. */
export const filter: TransformFactory = () => () => null
