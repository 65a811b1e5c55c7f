import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planDerivedStores } from '../../src/upgrade/derived-stores.ts'
import type { Feed, StoredDescription } from '../../src/upgrade/description.ts'

/** Each store is fed by the table `users`, which is read from the topic of that name. */
const FEEDS: Record<string, Feed> = {
  users: { method: 'input', from: [], inputs: ['users'] },
  lookup: { method: 'input', from: [], inputs: ['users'] },
  converted: { method: 'stream', from: [], inputs: ['users'] },
  filtered: { method: 'compute', from: ['users'], inputs: ['users'] },
  transformed: { method: 'transformer', from: ['users'], inputs: ['users'] },
  count: { method: 'regroup', from: ['users'], via: 'by-city', inputs: ['users'] },
  sum: { method: 'regroup', from: ['users'], via: 'by-city', inputs: ['users'] }
}

function describe(names: readonly string[]): StoredDescription {
  const stores = names.map((name) => ({ name, changelog: name, isRepartitioned: false, sources: ['users'], sinks: [] }))
  const repartitions = [...new Set(names.flatMap((name) => FEEDS[name].via ?? []))].map((name) => ({ name }))
  return { version: 1, stores, repartitions, feeds: Object.fromEntries(names.map((name) => [name, FEEDS[name]])) }
}

interface Row {
  readonly before?: string[]
  readonly after: string[]
  /** The changelogs that the user has agreed to lose. */
  readonly lost?: string[]
  readonly accepted?: string[]
  /** The topics in which a tool has set the offsets. */
  readonly skipped?: string[]
  readonly incomplete?: string[]
  readonly filled?: string[]
  readonly dropped?: string[]
  readonly refused?: string[]
}

const ROWS: Record<string, Row> = {
  'a new application fills nothing': { after: ['users', 'filtered', 'count'] },
  'an unchanged application fills nothing': { before: ['users', 'count'], after: ['users', 'count'] },
  'a new filter and a new count are filled from their table': {
    before: ['users'],
    after: ['users', 'filtered', 'count'],
    filled: ['filtered', 'count']
  },
  'a new table of a consumed topic is refused': {
    before: ['users'],
    after: ['users', 'lookup'],
    refused: ['input-consumed']
  },
  'a table starts incomplete after a reset that skips input': {
    after: ['users'],
    skipped: ['users'],
    incomplete: ['users']
  },
  'a new table is refused if a tool has moved the offsets without a reset': {
    before: ['users'],
    after: ['users', 'lookup'],
    skipped: ['users'],
    refused: ['input-consumed']
  },
  'a new toTable of a consumed topic is refused': {
    before: ['users'],
    after: ['users', 'converted'],
    refused: ['stream-consumed']
  },
  'a toTable that gets a changelog is not reported if its loss is accepted': {
    before: ['users'],
    after: ['users', 'converted'],
    accepted: ['converted:local']
  },
  'a new stateful transformer is refused': {
    before: ['users'],
    after: ['users', 'transformed'],
    refused: ['stateful-transformer']
  },
  'a new aggregation is refused if a replay would also feed an existing one': {
    before: ['users', 'count'],
    after: ['users', 'count', 'sum'],
    refused: ['shared-topic'],
    filled: ['sum']
  },
  'the stores of a table that is given up are dropped and filled again': {
    before: ['users', 'filtered', 'count'],
    after: ['users', 'filtered', 'count'],
    lost: ['users'],
    dropped: ['users', 'filtered', 'count', 'by-city'],
    filled: ['filtered', 'count']
  }
}

for (const [title, row] of Object.entries(ROWS)) {
  const { before, after, lost = [], accepted = [], skipped, filled = [], dropped = [], refused = [] } = row
  test(title, () => {
    const plan = planDerivedStores({
      previous: before && describe(before),
      next: describe(after),
      accepted,
      partitions: new Map(before?.map((name) => [name, 1])),
      progress: { empty: new Set(), consumed: new Set(before ? ['users'] : skipped), skipped: new Set(skipped) },
      losses: [],
      dropped: new Set(lost)
    })
    const causes = plan.conflicts.map((conflict) => 'cause' in conflict && conflict.cause)
    assert.deepEqual([[...plan.fillIds.keys()], [...plan.dropped], causes], [filled, dropped, refused])
    assert.deepEqual(
      plan.incomplete.map(({ name }) => name),
      row.incomplete ?? []
    )
  })
}
