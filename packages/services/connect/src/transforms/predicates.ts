// The predicates that decide whether a transform applies to a record.

import type { ConnectRecord } from '../record.ts'
import type { Settings } from '../settings.ts'
import { wholePattern } from '../settings.ts'
import { transformSettings } from './settings.ts'

export type Predicate = (record: ConnectRecord) => boolean

const PACKAGE = 'org.apache.kafka.connect.transforms.predicates.'

export const predicates: ReadonlyMap<string, (settings: Settings) => Predicate> = new Map([
  [
    `${PACKAGE}HasHeaderKey`,
    (settings: Settings): Predicate => {
      const wanted = transformSettings.HasHeaderKey.get(settings, 'name')
      return ({ headers }) => headers.some(({ name }) => name === wanted)
    }
  ],
  [
    `${PACKAGE}RecordIsTombstone`,
    (): Predicate =>
      ({ value }) =>
        value === null
  ],
  [
    `${PACKAGE}TopicNameMatches`,
    (settings: Settings): Predicate => {
      const pattern = wholePattern(settings, 'pattern')
      return ({ topic }) => pattern.test(topic)
    }
  ]
])
