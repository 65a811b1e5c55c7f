import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findOwnershipDoubt } from '../../src/groups/internal-topics.ts'

const TOPIC = 'app-v2-n-changelog'
const cases: [
  title: string,
  id: string,
  topic: string,
  ids: string[],
  described: Record<string, string[]>,
  isKept: boolean
][] = [
  ['no other application is known', 'app', TOPIC, ['app', 'app-v'], {}, false],
  ['a longer group id fits', 'app', TOPIC, ['app-v2'], {}, true],
  ['only a shorter group id fits', 'app-v2', TOPIC, ['app'], {}, false],
  ['its own description lists it', 'app', TOPIC, ['app-v2'], { app: [TOPIC] }, false],
  ['its own description omits it', 'app', TOPIC, [], { app: [] }, true],
  ['a shorter id describes it', 'app-v2', TOPIC, [], { app: [TOPIC] }, true],
  ['a group is named like the store', 'app', TOPIC, ['app-v2-n'], {}, false],
  ['no other id could fit', 'app', 'app-n-changelog', [], { app: [] }, false],
  ['a generated name follows the id', 'app', 'app-KSTREAM-MAP-0000000001-repartition', [], { app: [] }, false]
]
for (const [title, applicationId, topic, applicationIds, described, isKept] of cases)
  test(`a reset ${isKept ? 'keeps' : 'deletes'} a topic if ${title}`, () => {
    const doubt = findOwnershipDoubt(
      { applicationId, topic },
      { applicationIds, described: new Map(Object.entries(described)) }
    )
    assert.equal(doubt !== undefined, isKept)
  })
