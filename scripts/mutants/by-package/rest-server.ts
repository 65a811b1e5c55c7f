// Mutants of packages/services/rest-server.
import type { Mutant } from '../mutant.ts'

export const restServerMutants: readonly Mutant[] = [
  {
    name: 'a cursor drops its leader epoch',
    breaks: 'R2',
    file: 'packages/services/rest-server/src/api/cursor.ts',
    edits: [['offset), epoch + 1)', 'offset), 0)']],
    killedBy: {
      file: 'packages/services/rest-server/test/following.sim.ts',
      title: 'a log that has lost its end and grown again is a gap, and its new records are not skipped'
    },
    simulation: 'packages/services/rest-server/test/lost-end.sim.ts'
  },
  {
    name: 'access: a grant covers every topic',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/grants.ts',
    edits: [['grant.topic === topic && ', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/grants.test.ts',
      title: 'a grant covers only its topic and its isolation level'
    }
  },
  {
    name: 'access: a grant covers every verb',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/grants.ts',
    edits: [[' && grant.verbs.includes(verb)', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a grant for committed records reads aborted ones',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/grants.ts',
    edits: [["=> isolation === 'read_uncommitted'", "=> isolation !== 'read_committed'"]],
    killedBy: {
      file: 'packages/services/rest-server/test/grants.test.ts',
      title: 'a grant covers only its topic and its isolation level'
    }
  },
  {
    name: 'access: a key counts as a prefix',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/grants.ts',
    edits: [['key === undefined ? bytes.subarray', 'true ? bytes.subarray']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a token reads any key',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/read-query.ts',
    edits: [['!allowsKey(covering, Buffer.from(wanted))', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'token: a grant for one key allows command headers',
    breaks: 'the limits of a grant',
    file: 'packages/services/rest-server/src/api/send.ts',
    edits: [['if (command === undefined) return', 'return']],
    killedBy: {
      file: 'packages/services/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  },
  {
    name: 'access: a token sends any key',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/send.ts',
    edits: [['!allowsKey(limits, Buffer.from(key))', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a token for one key chooses its partition',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/api/send.ts',
    edits: [['partition !== undefined || timestamp !== undefined', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: the HTTP service admits anonymous callers',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/callers.ts',
    edits: [['settings.takesAnonymous && ', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: any bearer token is an anonymous login',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/callers.ts',
    edits: [['this.#methods.length === 0', 'true']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: callers act as the user of the service',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/callers.ts',
    edits: [['given.username}`, client: login.client', 'given.username}`, client: this.#options.client']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: the HTTP service accepts an expired OAuth token',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/callers.ts',
    edits: [['expiresAtMs <= world.clock.now()', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a token that was accepted is refused as soon as it expires'
    }
  },
  {
    name: 'a consumer of v2 commits the offset of a waiting record of a deleted topic',
    breaks: 'R2',
    file: 'packages/services/rest-server/src/confluent/consumer-instance.ts',
    edits: [
      [
        '(waiting.get(key) ?? []).reduce((lowest, each) => Math.min(lowest, each.offset), position.offset)',
        'waiting.get(key)?.[0].offset ?? position.offset'
      ]
    ],
    killedBy: {
      file: 'packages/services/rest-server/test/consumers.sim.ts',
      title: 'a commit without offsets skips no record of a recreated topic'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'a REST instance that has not read commits the end offsets',
    breaks: 'R2',
    file: 'packages/services/rest-server/src/confluent/consumer-instance.ts',
    edits: [['this.#soughtBeforeRead?.has(keyOfPartition(each)) ?? true', 'each']],
    killedBy: {
      file: 'packages/services/rest-server/test/consumers.sim.ts',
      title: 'an instance that has not read commits nothing'
    }
  },
  {
    name: 'a commit before the first read does not move a REST instance',
    breaks: 'R2',
    file: 'packages/services/rest-server/src/confluent/consumer-instance.ts',
    edits: [['if (this.#soughtBeforeRead === undefined) return\n', 'return\n']],
    killedBy: {
      file: 'packages/services/rest-server/test/consumers.sim.ts',
      title: 'a commit moves an instance before its first read'
    }
  },
  {
    name: 'a consumer of v2 commits given offsets of a deleted topic',
    breaks: 'R2',
    file: 'packages/services/rest-server/src/confluent/consumers.ts',
    edits: [['await requireSameTopics(instance, call, offsets)', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/consumers.sim.ts',
      title: 'a commit of offsets from before the topic was recreated is rejected'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'routes: a refused send registers its schema',
    breaks: 'a refused request changes nothing',
    file: 'packages/services/rest-server/src/confluent/schemas.ts',
    edits: [["'WRITE', [choice.topic])", "'WRITE', [])"]],
    killedBy: {
      file: 'test/security/restricted/routes/http.sim.ts',
      title: 'no route of the HTTP service serves a stranger'
    }
  },
  {
    name: 'REST proxy: every service prints JSON as Jackson does',
    breaks: 'the partitions of existing keys',
    file: 'packages/services/rest-server/src/confluent/traits.ts',
    edits: [['matchConfluent ? JACKSON_STYLE : EXACT_STYLE', 'JACKSON_STYLE']],
    killedBy: { file: 'test/http/match-confluent.slow.test.ts', title: 'only match.confluent moves keys' }
  },
  {
    name: 'access: the HTTP service serves other sites',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/cors.ts',
    edits: [["kind === 'own' || kind === 'extension'", 'true']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'only listed pages and its own may use the service, and a preflight needs no login'
    }
  },
  {
    name: 'access: an open HTTP service serves any host name',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/cors.ts',
    edits: [['settings.takesAnonymous ? isOwnName : undefined', 'undefined']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'only listed pages and its own may use the service, and a preflight needs no login'
    }
  },
  {
    name: 'an invalid record fails the other records of its batch',
    breaks: 'X2',
    file: 'packages/services/rest-server/src/principals.ts',
    edits: [['separate: createSeparation(this.#options.world.clock), ', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/records.sim.ts',
      title: 'invalid records fail alone even when the broker does not name them'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'a send brings back a deleted topic',
    breaks: 'D3',
    file: 'packages/services/rest-server/src/principals.ts',
    edits: [['createsTopics: false', 'createsTopics: true']],
    killedBy: {
      file: 'packages/services/rest-server/test/records.sim.ts',
      title: 'a send does not bring back a topic that has just been deleted'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'an instance keeps the old number of partitions',
    breaks: 'P1',
    file: 'packages/services/rest-server/src/principals.ts',
    edits: [["'metadata.max.age.ms': TOPIC_AGE_MS,", '']],
    killedBy: {
      file: 'packages/services/rest-server/test/records.sim.ts',
      title: 'soon after the partitions have changed, a key goes where a new producer sends it'
    },
    simulation: 'packages/services/rest-server/test/topic-model.sim.ts'
  },
  {
    name: 'token: every command header counts as a prefix',
    breaks: 'the headers of a correct page',
    file: 'packages/services/rest-server/src/record-headers.ts',
    edits: [['COMMAND_PREFIXES.some(', 'COMMAND_HEADERS.some(']],
    killedBy: {
      file: 'packages/services/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  },
  {
    name: 'access: a token opens the routes that ignore grants',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/service.ts',
    edits: [['api.checksGrants !== true', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a signed token is refused on the routes of the REST proxy, which ignore its grants'
    }
  },
  {
    name: 'access: a token may be valid forever',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/tokens.ts',
    edits: [['token.expiresAtMs - nowMs > this.#lifetimeMsMax + CLOCK_SKEW_MS', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a token is refused for another key, audience or lifetime, and where no key can check it'
    }
  },
  {
    name: 'access: a misspelled limit of a grant is ignored',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/tokens.ts',
    edits: [['unknown !== undefined', 'false']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a token is refused for another key, audience or lifetime, and where no key can check it'
    }
  },
  {
    name: 'access: a cached token never expires',
    breaks: 'a service serves only authorized callers',
    file: 'packages/services/rest-server/src/tokens.ts',
    edits: [[' && nowMs < known.expiresAtMs', '']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a token that was accepted is refused as soon as it expires'
    }
  },
  {
    name: 'groups: a consumer instance lends its groups to another token',
    breaks: "a group's DENY holds on every path",
    file: 'packages/services/rest-server/src/confluent/consumers.ts',
    edits: [['groups !== undefined && groups === entry.groups', 'groups === entry.groups']],
    killedBy: {
      file: 'packages/services/rest-server/test/rights.sim.ts',
      title: 'a token with other groups ends a consumer instance on each of its routes'
    }
  },
  {
    name: 'the HTTP service rounds the numbers of a short value',
    breaks: 'numbers keep their digits',
    file: 'packages/services/rest-server/src/json/short-values.ts',
    edits: [['const EXACT_DIGITS = 15', 'const EXACT_DIGITS = 16']],
    killedBy: { file: 'packages/services/rest-server/test/parse.test.ts', title: 'accepts what JSON.parse accepts' }
  }
]
