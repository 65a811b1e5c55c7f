// Mutants of packages/services/registry-server.
import type { Mutant } from '../mutant.ts'

export const registryServerMutants: readonly Mutant[] = [
  {
    name: 'routes: a refused deletion names a hidden referrer',
    breaks: 'no response has a hidden name',
    file: 'packages/services/registry-server/src/administration.ts',
    edits: [['referrers.find(({ subject }) => mayDescribe(rights, subject))', 'referrers[0]']],
    killedBy: {
      file: 'test/security/restricted/routes/registry.sim.ts',
      title: 'only the referrers that it may describe'
    }
  },
  {
    name: 'registry: the order of Avro properties matters with match.confluent',
    breaks: 'a migrated request keeps its id',
    file: 'packages/services/registry-server/src/formats/avro.ts',
    edits: [['normalize || this.#ignoresPropertyOrder', 'normalize']],
    killedBy: { file: 'packages/services/registry-server/test/matching.test.ts', title: 'the order of Avro properties' }
  },
  {
    name: 'registry: a oneOf may gain an overlap',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: 'packages/services/registry-server/src/formats/json-schema-rules.ts',
    edits: [['return this.#proof.#provesOverlap(pair)', 'return false']],
    killedBy: {
      file: 'packages/services/registry-server/test/compatibility.test.ts',
      title: 'a oneOf may not gain an overlap'
    }
  },
  {
    name: 'registry: a oneOf may not keep an overlap',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: 'packages/services/registry-server/src/formats/json-schema-rules.ts',
    edits: [[' && !fitsTwice(written, sample)', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/compatibility.test.ts',
      title: 'a oneOf may keep an overlap'
    }
  },
  {
    name: 'registry: an optional string may become required',
    breaks: 'an accepted edit keeps records readable, and a safe one is accepted',
    file: 'packages/services/registry-server/src/formats/protobuf-rules.ts',
    edits: [["field.label === 'LABEL_REQUIRED' && old.label !== field.label", 'false']],
    killedBy: {
      file: 'packages/services/registry-server/test/compatibility.test.ts',
      title: 'a Protobuf label may change'
    }
  },
  {
    name: 'registry: match.confluent stores a text that has lost a default',
    breaks: 'the meaning of a stored schema',
    file: 'packages/services/registry-server/src/jobs.ts',
    edits: [["? 'stored'", "? 'exact'"]],
    killedBy: { file: 'packages/services/registry-server/test/matching.test.ts', title: 'the stored text is Confluent' }
  },
  {
    name: "registry: Confluent's text of a request is not tried",
    breaks: 'a migrated request keeps its id',
    file: 'packages/services/registry-server/src/matching.ts',
    edits: [["['exact', 'own']", "['own']"]],
    killedBy: {
      file: 'packages/services/registry-server/test/matching.test.ts',
      title: 'a request finds the text that Confluent'
    }
  },
  {
    name: 'registry: match.confluent loses the texts that were stored without it',
    breaks: 'a registered schema keeps its id',
    file: 'packages/services/registry-server/src/matching.ts',
    edits: [["['exact', 'own']", "['exact']"]],
    killedBy: {
      file: 'packages/services/registry-server/test/matching.test.ts',
      title: 'a valid file is stored as in 0.8'
    }
  },
  {
    name: "registry: a registration ignores a descriptor's first custom option",
    breaks: 'the default behaviour of registrations',
    file: 'packages/services/registry-server/src/matching.ts',
    edits: [[": ['lossless']\n", ": ['stored']\n"]],
    killedBy: {
      file: 'packages/services/registry-server/test/matching.test.ts',
      title: 'the first custom option of a descriptor'
    }
  },
  {
    name: 'registry: a request without references misses a version that has some',
    breaks: 'a migrated request keeps its id',
    file: 'packages/services/registry-server/src/matching.ts',
    edits: [['state.traits.matchesAttributesLeniently || isLoose ? find', 'isLoose ? find']],
    killedBy: {
      file: 'packages/services/registry-server/test/matching.test.ts',
      title: 'a request may omit unneeded references'
    }
  },
  {
    name: 'registry: a request gets the oldest equivalent version',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/matching.ts',
    edits: [['alike.findLast((each) => identity(each)', 'alike.find((each) => identity(each)']],
    killedBy: {
      file: 'packages/services/registry-server/test/matching.test.ts',
      title: 'without its own text gets the latest'
    }
  },
  {
    name: 'an old schema becomes the latest by inheriting metadata',
    breaks: 'a registered schema keeps its version',
    file: 'packages/services/registry-server/src/registration.ts',
    edits: [['[inherited, ...asGiven]', '[inherited]']],
    killedBy: {
      file: 'packages/services/registry-server/test/rest.slow.test.ts',
      title: 'an old schema keeps its version'
    }
  },
  {
    name: 'registry: the inherited form is preferred despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/registration.ts',
    edits: [['[...own, inherited]', '[inherited, ...own]']],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'histories get Confluent' }
  },
  {
    name: 'routes: the registry ignores the declared permission',
    breaks: 'a route checks its permission',
    file: 'packages/services/registry-server/src/registry.ts',
    edits: [['await authorize(call)', '']],
    killedBy: {
      file: 'test/security/restricted/routes/registry.sim.ts',
      title: 'no route of the registry serves a stranger'
    }
  },
  {
    name: "access: the registry skips a route's permission",
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/registry.ts',
    edits: [['await authorize(call)', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: web pages write to the registry',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/registry.ts',
    edits: [['!this.#origins.isListed(headers.origin)', 'false']],
    killedBy: {
      file: 'packages/services/registry-server/test/rest.slow.test.ts',
      title: 'the topic appears with the first write, and a web page cannot write'
    }
  },
  {
    name: 'access: a local registry serves any host name',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/registry.ts',
    edits: [["this.#origins.classify(request).kind === 'unknown-host'", 'false']],
    killedBy: {
      file: 'packages/services/registry-server/test/rest.slow.test.ts',
      title: 'the topic appears with the first write, and a web page cannot write'
    }
  },
  {
    name: "routes: a refusal names an alias's target",
    breaks: 'no response has a hidden name',
    file: 'packages/services/registry-server/src/rights.ts',
    edits: [['resource = isAlias ?', 'resource = false ?']],
    killedBy: {
      file: 'test/security/restricted/routes/registry.sim.ts',
      title: 'no route of the registry serves a stranger'
    }
  },
  {
    name: 'registry: other contexts are searched by default',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [['isSearched = state.traits.searchesOtherContexts && ', 'isSearched = ']],
    killedBy: {
      file: 'packages/services/registry-server/test/confluent.sim.ts',
      title: 'a subject is not found in another context'
    }
  },
  {
    name: 'registry: the route of associations is missing',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [["'associations/resources/*/*'", "'associations/resources/*'"]],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'the associations of a topic' }
  },
  {
    name: 'routes: the registry lists every context',
    breaks: 'no response has a hidden name',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [["if (rights('DESCRIBE')) return", 'return']],
    killedBy: {
      file: 'test/security/restricted/routes/registry.sim.ts',
      title: 'no route of the registry serves a stranger'
    }
  },
  {
    name: 'access: a schema id reveals a hidden schema',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [['mayRead(rights, store.state, each)', 'true']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the registry lists hidden subjects',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [[' && mayDescribe(call.rights, subject)', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: a reference reveals a hidden schema',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [['requireVersionRight(call.rights, state, { subject: referenced, version, asked: referenced })', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the owner of a subject imports ids',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [["if (mode === 'IMPORT') requireRight(call.rights, 'ALTER_CONFIGS', '')", '']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the registry lists hidden contexts',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/registry-server/src/routes.ts',
    edits: [["if (rights('DESCRIBE')) return page", 'if (true) return page']],
    killedBy: {
      file: 'packages/services/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'a context is listed only for users who may describe one of its subjects, or the cluster'
    }
  },
  {
    name: 'registry: configs are merged despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/state.ts',
    edits: [['configs.slice(0, 1)', 'configs.reverse()']],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'histories get Confluent' }
  },
  {
    name: 'registry: an override is inherited despite match.confluent',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/state.ts',
    edits: [['!this.traits.usesNearestScope && [...modes', '[...modes']],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'histories get Confluent' }
  },
  {
    name: 'registry: a level that the user chose is reported',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/state.ts',
    edits: [[' || !this.#foreignConfigs.has(source)', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/confluent.sim.ts',
      title: 'a migration reports the subjects whose level changes'
    }
  },
  {
    name: 'registry: a changed level is not reported',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/store.ts',
    edits: [['this.#hasNewForeignConfigs = true', 'void 0']],
    killedBy: {
      file: 'packages/services/registry-server/test/confluent.sim.ts',
      title: 'a migration reports the subjects whose level changes'
    }
  },
  {
    name: 'registry: a restored config counts as foreign',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/store.ts',
    edits: [[' && !headers.some(({ key }) => key === OWN_HEADER)', '']],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'own configs cause no warning' }
  },
  {
    name: 'registry: a config of release 0.8 counts as foreign',
    breaks: 'a migration changes nothing silently',
    file: 'packages/services/registry-server/src/store.ts',
    edits: [['!isTransactional && !headers', '!headers']],
    killedBy: { file: 'packages/services/registry-server/test/confluent.sim.ts', title: 'own configs cause no warning' }
  },
  {
    name: 'pauses: a registry ignores missed tombstones',
    breaks: 'O3',
    file: 'packages/services/registry-server/src/store.ts',
    edits: [['await this.#reload(end)', 'this.#position = end']],
    killedBy: {
      file: 'packages/services/registry-server/test/pauses.sim.ts',
      title: 'knows the deletions whose tombstones are gone'
    }
  }
]
