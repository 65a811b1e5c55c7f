// The schema registry's compatibility rules, and its behaviour after a migration from Confluent's.
import type { Mutant } from './mutant.ts'

const SOURCE = 'packages/registry-server/src'
const TESTS = 'packages/registry-server/test'

export const registryHistoryMutants: readonly Mutant[] = [
  {
    name: 'registry: configs are merged despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/state.ts`,
    edits: [['configs.slice(0, 1)', 'configs.reverse()']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'histories get Confluent' }
  },
  {
    name: 'registry: an override is inherited despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/state.ts`,
    edits: [['!this.traits.usesNearestScope && [...modes', '[...modes']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'histories get Confluent' }
  },
  {
    name: 'registry: the inherited form is preferred despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/registration.ts`,
    edits: [['[...own, inherited]', '[inherited, ...own]']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'histories get Confluent' }
  },
  {
    name: 'registry: other contexts are searched by default',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/routes.ts`,
    edits: [['isSearched = state.traits.searchesOtherContexts && ', 'isSearched = ']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'a subject is not found in another context' }
  },
  {
    name: 'registry: a changed level is not reported',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/store.ts`,
    edits: [['this.#hasNewForeignConfigs = true', 'void 0']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'a migration reports the subjects whose level changes' }
  },
  {
    name: 'registry: a level that the user chose is reported',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/state.ts`,
    edits: [[' || !this.#foreignConfigs.has(source)', '']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'a migration reports the subjects whose level changes' }
  },
  {
    name: 'registry: a restored config counts as foreign',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/store.ts`,
    edits: [[' && !headers.some(({ key }) => key === OWN_HEADER)', '']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'own configs cause no warning' }
  },
  {
    name: 'registry: a config of release 0.8 counts as foreign',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/store.ts`,
    edits: [['!isTransactional && !headers', '!headers']],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'own configs cause no warning' }
  },
  {
    name: 'registry: a oneOf may gain an overlap',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: `${SOURCE}/formats/json-schema-rules.ts`,
    edits: [['return this.#proof.#provesOverlap(pair)', 'return false']],
    killedBy: { file: `${TESTS}/compatibility.test.ts`, title: 'a oneOf may not gain an overlap' }
  },
  {
    name: 'registry: a oneOf may not keep an overlap',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: `${SOURCE}/formats/json-schema-rules.ts`,
    edits: [[' && !fitsTwice(written, sample)', '']],
    killedBy: { file: `${TESTS}/compatibility.test.ts`, title: 'a oneOf may keep an overlap' }
  },
  {
    name: 'registry: an optional string may become required',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: `${SOURCE}/formats/protobuf-rules.ts`,
    edits: [["field.label === 'LABEL_REQUIRED' && old.label !== field.label", 'false']],
    killedBy: { file: `${TESTS}/compatibility.test.ts`, title: 'a Protobuf label may change' }
  },
  {
    name: 'registry: the route of associations is missing',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/routes.ts`,
    edits: [["'associations/resources/*/*'", "'associations/resources/*'"]],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'the associations of a topic' }
  },
  {
    name: 'registry: a Protobuf package may not have a dash',
    breaks: 'a migration changes nothing silently',
    file: 'packages/schema-registry/src/protobuf/parser.ts',
    edits: [["/^[\\w.-]+$/, 'a name'", "/^[\\w.]+$/, 'a name'"]],
    killedBy: { file: `${TESTS}/confluent.sim.ts`, title: 'a package with a dash' }
  },
  {
    name: 'registry: a request gets the oldest equivalent version',
    breaks: 'a migration changes nothing silently',
    file: `${SOURCE}/matching.ts`,
    edits: [['alike.findLast((each) => identity(each)', 'alike.find((each) => identity(each)']],
    killedBy: { file: `${TESTS}/matching.test.ts`, title: 'without its own text gets the latest' }
  },
  {
    name: 'the REST proxy drops unknown Avro fields by default',
    breaks: 'input is stored whole or refused',
    file: 'packages/schema-registry/src/avro/json.ts',
    edits: [['!origin.isDefault && !this.#traits.dropsUnknownFields', 'false']],
    killedBy: {
      file: 'test/rest/match-confluent.slow.test.ts',
      title: 'input that would lose data is accepted only with match.confluent'
    }
  }
]
