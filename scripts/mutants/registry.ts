// Planted bugs of the schema registry.
import type { Mutant } from './mutant.ts'

const planted = (name: string, file: string, edit: [string, string], test: string): Mutant => ({
  name: `registry: ${name}`,
  breaks: 'the schema registry',
  file: `packages/registry-server/src/${file}`,
  edits: [edit],
  tests: [`packages/registry-server/test/${test}`]
})

const inBroker = (name: string, file: string, edit: [string, string]): Mutant => ({
  ...planted(name, file, edit, ''),
  file: `packages/broker/src/produce/${file}`,
  tests: ['packages/broker/test/produce/schema-validation.test.ts']
})

export const registryMutants: readonly Mutant[] = [
  planted(
    'writers do not fence each other',
    'store.ts',
    ["'transactional.id': ", "'transactional.id': this.#options.world.random.bytes(1)[0] + "],
    'instances.sim.ts'
  ),
  planted(
    'aborted records are not repaired',
    'store.ts',
    ['[...repairs, ...records]', '[...records]'],
    'instances.sim.ts'
  ),
  planted(
    'a transitive level checks one version',
    'schemas.ts',
    ['previous.toReversed()', 'previous.slice(-1)'],
    'rest.test.ts'
  ),
  planted('a deleted topic is created again', 'store.ts', ['await this.#hasHadWriter()', 'false'], 'rest.test.ts'),
  planted('the ids of a replaced topic are served', 'routes.ts', ['!call.store.isReplaced', 'true'], 'rest.test.ts'),
  planted('a referenced version is deleted', 'administration.ts', ['referrer !== undefined', 'false'], 'rest.test.ts'),
  planted(
    'compaction frees an id',
    'state.ts',
    ['value?.maxIds ?? {}', '{} as Record<string, number>'],
    'state.test.ts'
  ),
  planted('a web page may write', 'registry.ts', ['headers.origin !== undefined', 'false'], 'rest.test.ts'),
  planted(
    "Redpanda's deletion of a subject is ignored",
    'state.ts',
    ['value.version ?? Infinity', 'value.version'],
    'state.test.ts'
  ),
  planted('a record that lost a race in Redpanda counts', 'state.ts', ['seq <= last.seq ||', ''], 'state.test.ts'),
  planted('an id gets a second schema', 'state.ts', ['owner.schema !== schema', 'false'], 'state.test.ts'),
  planted(
    'an id of another subject is accepted',
    'batch-checks.ts',
    ['.includes(subject)', '.length > 0'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'bytes are not decoded',
    'batch-checks.ts',
    ['schema?.decode(payload)', 'void [schema, payload]'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'an accepted Protobuf message admits all of its file',
    'batch-checks.ts',
    ['idLength += length', 'void length'],
    'checks-and-rights.test.ts'
  ),
  planted(
    "a failure of the registry is the record's fault",
    'batch-checks.ts',
    ['error instanceof InvalidRecord', 'error instanceof Error'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'references are not readable',
    'rights.ts',
    ['reached.add(referrer)', 'void referrer'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'a schema by id needs no right',
    'routes.ts',
    ['mayRead(rights, store.state, each)', 'true'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'a reader may register',
    'routes.ts',
    ["readCandidate(call, 'WRITE')", "readCandidate(call, 'DESCRIBE')"],
    'checks-and-rights.test.ts'
  ),
  planted(
    'the owner of a topic may choose ids',
    'routes.ts',
    ["mode === 'IMPORT'", 'false'],
    'checks-and-rights.test.ts'
  ),
  planted(
    'lists have all subjects',
    'routes.ts',
    [' && mayDescribe(call.rights, subject)', ''],
    'checks-and-rights.test.ts'
  ),
  planted(
    'an alias lends its rights',
    'call.ts',
    ['requireRight(call.rights, operation, subject)', 'requireRight(call.rights, operation, call.segments[0])'],
    'checks-and-rights.test.ts'
  ),
  inBroker('a later batch overtakes one that is sent again', 'schema-validation.ts', [
    'batch.baseSequence > lowest',
    'false'
  ]),
  inBroker('records pass while the registry is away', 'schema-validation.ts', ['if (!wasAccepted)', 'if (false)']),
  inBroker('an id is trusted for ever', 'schema-validation.ts', ['TRUST_MS = 30_000', 'TRUST_MS = 1e12']),
  inBroker('the repetition of a written batch is refused', 'schema-validation.ts', [
    'producers.findDuplicate(batch) !== undefined',
    'false'
  ]),
  inBroker('a refused id comes back while the registry is away', 'schema-validation.ts', [
    'if (recordErrors.length > 0) ids',
    'if (false) ids'
  ]),
  inBroker('known ids are not decoded', 'schema-validation.ts', ['rules[index].decodes &&', 'false &&']),
  inBroker('a schema id in a header is overlooked', 'known-schema-ids.ts', ['reader.headerCount === 0', 'true']),
  inBroker('an empty value counts as a tombstone', 'known-schema-ids.ts', [
    'if (length < 0) continue',
    'if (length <= 0) continue'
  ]),
  planted(
    'a hard deletion ignores soft-deleted referrers',
    'administration.ts',
    ['(permanent || !other.deleted)', '!other.deleted'],
    'rest.test.ts'
  ),
  planted(
    'the deletion of one version deletes the config of its subject',
    'administration.ts',
    ['!permanent || versions.length <', '!permanent || Infinity <'],
    'rest.test.ts'
  ),
  planted(
    'a change of a config drops its other fields',
    'administration.ts',
    ['...state.ownConfig(scope), ', ''],
    'rest.test.ts'
  ),
  planted(
    'a second registration removes a referenced version',
    'registration.ts',
    [' && state.referrers(old).length === 0', ''],
    'rest.test.ts'
  ),
  planted(
    'a reader may delete a subject',
    'routes.ts',
    [
      "deleteSubject(state, subjectName(call, state, 'DELETE')",
      "deleteSubject(state, subjectName(call, state, 'DESCRIBE')"
    ],
    'checks-and-rights.test.ts'
  ),
  planted(
    "Confluent's CLEAR_SUBJECT removes live versions",
    'state.ts',
    ['if (each.deleted) this.#replace', 'this.#replace'],
    'state.test.ts'
  )
]
