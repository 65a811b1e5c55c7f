// Mutants of packages/libraries/client, except the folders that have their own file.
import type { Mutant } from '../mutant.ts'

export const clientMutants: readonly Mutant[] = [
  {
    name: 'lossless: a record overtakes one that waits for its schema id',
    breaks: "a partition's records keep their call order",
    file: 'packages/libraries/client/src/producer/pending-sends.ts',
    edits: [[' || (this.#behindDraft.size > 0 && this.#behindDraft.has(topic))', '']],
    killedBy: {
      file: 'packages/services/registry-server/test/first-send.slow.test.ts',
      title: 'the sends that wait for the registration'
    }
  },
  {
    name: 'apply: longs are compared as doubles',
    breaks: 'AP1',
    file: 'packages/foundation/protocol/src/declarations/plan.ts',
    edits: [['String(BigInt(plain))', 'String(Number(plain))']],
    killedBy: { file: 'test/apply/rules.sim.ts', title: 'numbers keep their digits, and a wrong name gets its line' },
    simulation: 'test/apply/model/model.sim.ts'
  },
  {
    name: 'applications: a late trim deletes the jobs of a recreated queue',
    breaks: 'a trim deletes only finished jobs',
    file: 'packages/libraries/client/src/admin/offsets.ts',
    edits: [['unknownTaggedFields: topicId ?', 'unknownTaggedFields: false ?']],
    killedBy: {
      file: 'packages/libraries/queue/test/trim.slow.test.ts',
      title: 'a trim whose request arrives late spares the jobs of a topic that was created again'
    }
  },
  {
    name: 'sends: metadata requests share auto-creation',
    breaks: 'a declared topic is never auto-created',
    file: 'packages/libraries/client/src/network/metadata-loader.ts',
    edits: [['load.wants.allowAutoTopicCreation === wants.allowAutoTopicCreation', 'load !== undefined']],
    killedBy: {
      file: 'packages/libraries/client/test/network/metadata-loader.test.ts',
      title: 'waiting loads share a request only if'
    }
  },
  {
    name: 'declarations: a retention is lowered',
    breaks: 'a declaration never makes a topic keep fewer records',
    file: 'packages/foundation/protocol/src/declarations/plan.ts',
    edits: [['keepsFewer(name, value, current) ?', 'false ?']],
    killedBy: {
      file: 'packages/foundation/protocol/test/declarations/plan.test.ts',
      title: 'each setting has one step'
    },
    simulation: 'test/client/declarations/model.sim.ts'
  },
  {
    name: 'declarations: the cleanup policy is changed',
    breaks: 'a declaration never makes a topic keep fewer records',
    file: 'packages/foundation/protocol/src/declarations/plan.ts',
    edits: [['if (FIXED.includes(name))', 'if (false)']],
    killedBy: {
      file: 'packages/foundation/protocol/test/declarations/plan.test.ts',
      title: 'each setting has one step'
    }
  },
  {
    name: 'declarations: a change of an operator is undone',
    breaks: 'a setting follows its program only until an operator changes it',
    file: 'packages/foundation/protocol/src/declarations/plan.ts',
    edits: [['!isSameSetting(recorded.value, override)', 'false']],
    killedBy: {
      file: 'packages/foundation/protocol/test/declarations/plan.test.ts',
      title: 'each setting has one step'
    },
    simulation: 'test/client/declarations/model.sim.ts'
  },
  {
    name: 'declarations: an old instance undoes a deployment',
    breaks: 'a setting does not flap',
    file: 'packages/node/metadata/src/controller/declarations/deployments.ts',
    edits: [['nowMs - heardMs < holdMs', 'false']],
    killedBy: { file: 'test/client/declarations/scenarios.sim.ts', title: 'an old instance that restarts' },
    simulation: 'test/client/declarations/model.sim.ts'
  },
  {
    name: 'declarations: a production cluster caps the replicas',
    breaks: 'only a development cluster gives a topic fewer replicas than declared',
    file: 'packages/node/metadata/src/controller/topics.ts',
    edits: [['if (!allowsFewer || ', 'if (']],
    killedBy: { file: 'test/client/declarations/scenarios.sim.ts', title: 'a production cluster does not give' }
  },
  {
    name: 'declarations: a writer changes a setting',
    breaks: 'only a user with AlterConfigs changes a setting',
    file: 'packages/node/broker/src/handlers/44-incremental-alter-configs.ts',
    edits: [['isReadOnly: true', 'isReadOnly: false']],
    killedBy: { file: 'test/client/declarations/scenarios.sim.ts', title: 'a writer can neither change' }
  },
  {
    name: 'declarations: dead letters keep an inherited retention',
    breaks: 'dead letters do not expire',
    file: 'packages/foundation/protocol/src/declarations/plan.ts',
    edits: [['if (!hasDeadLetters) return steps', 'if (true) return steps']],
    killedBy: { file: 'test/client/declarations/scenarios.sim.ts', title: 'a run keeps the dead letters' }
  },
  {
    name: 'declarations: Streams writes by name',
    breaks: 'every writer creates a topic as declared',
    file: 'packages/libraries/streams/src/dsl/k-stream.ts',
    edits: [['topicConfig: typed?.config', 'topicConfig: undefined']],
    killedBy: { file: 'test/client/declarations/scenarios.sim.ts', title: 'Streams creates its output' }
  },
  {
    name: 'declarations: a send leaves an existing topic as it is',
    breaks: 'a topic has the settings that its writers declare',
    file: 'packages/libraries/client/src/producer/topic-loader.ts',
    edits: [['declaration === undefined || partitionCount === 0', 'true']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/topic-settings.slow.test.ts',
      title: 'a producer applies a declaration to a topic that it already knows'
    }
  },
  {
    name: 'sends: a delayed record does not await its check',
    breaks: 'no record is delivered before its deliverAt',
    file: 'packages/libraries/client/src/producer/delay-checks.ts',
    edits: [['this.#held.add(record.topic)', 'return']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/topic-settings.slow.test.ts',
      title: 'a list with a refused deliverAt'
    }
  },
  {
    name: 'sends: an error of onSend is ignored',
    breaks: 'no record bypasses an interceptor',
    file: 'packages/libraries/client/src/producer/interceptors.ts',
    edits: [["throw interceptorError('onSend', error)", 'return record']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/interceptors.sim.ts',
      title: 'an onSend that throws fails its send'
    }
  },
  {
    name: 'sends: a moving queue counts as stalled',
    breaks: 'a burst to a healthy broker is not refused',
    file: 'packages/libraries/client/src/producer/pending-sends.ts',
    edits: [['      this.#movedTick = this.#ticks\n      this.#leave', '      this.#leave']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/waiting-limit.sim.ts',
      title: 'sends are accepted while a slow broker'
    }
  },
  {
    name: 'roles: a missing topic counts as existing if its creation is denied',
    breaks: 'ifNotExists succeeds only for a topic that exists',
    file: 'packages/libraries/client/src/admin/topics.ts',
    edits: [['[...existing, ...values.keys()]', '[...existing, ...denied]']],
    killedBy: { file: 'test/security/restricted/programs.sim.ts', title: 'ifNotExists accepts a topic that exists' }
  },
  {
    name: 'failover: a client asks only connected brokers',
    breaks: 'X4',
    file: 'packages/libraries/client/src/network/metadata-loader.ts',
    edits: [['this.#avoided[0] !== suspect', 'true']],
    killedBy: {
      file: 'packages/libraries/client/test/network/metadata-loader.test.ts',
      title: 'the other brokers are asked in turn'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'failover: a client falls back to a broker of another cluster',
    breaks: 'a client writes to the cluster of its bootstrap addresses',
    file: 'packages/libraries/client/src/network/metadata-loader.ts',
    edits: [['clusterId === this.#findFallback()?.clusterId', 'clusterId !== null']],
    killedBy: {
      file: 'packages/libraries/client/test/network/known-brokers.test.ts',
      title: 'another cluster at a known address is not used'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'applications: settings in a Map are ignored',
    breaks: 'no input is dropped silently',
    file: 'packages/libraries/client/src/options.ts',
    edits: [['ownEntries(over)', 'Object.entries(over)']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/header-forms.test.ts',
      title: 'settings in a Map are not ignored'
    }
  },
  {
    name: 'the client sends copies of a batch without their sequence',
    breaks: 'P1',
    file: 'packages/libraries/client/src/producer/identity.ts',
    edits: [['    if (batch.hasSequence) return\n    const { current }', '    const { current }']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/sender.test.ts',
      title: 'are repeated one by one, and free their memory'
    },
    simulation: 'packages/libraries/client/test/producer/producer-faults.sim.ts'
  },
  {
    name: 'applications: headers in an iterable are dropped',
    breaks: 'no input is dropped silently',
    file: 'packages/libraries/client/src/producer/prepared-record.ts',
    edits: [['if (isIterable(headers)) {', 'if (Array.isArray(headers)) {']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/header-forms.test.ts',
      title: 'every iterable of pairs is stored as headers, also an iterator that several records share'
    }
  },
  {
    name: 'the client reports an unanswered batch as not done',
    breaks: 'P2',
    file: 'packages/libraries/client/src/producer/sender.ts',
    edits: [['      first.attemptsInDoubt++\n', '']],
    killedBy: {
      file: 'packages/libraries/client/test/contract/producer.sim.ts',
      title: 'a stored and an unsent record that fail alike have different outcomes'
    },
    simulation: 'test/cluster/exactly-once.sim.ts'
  },
  {
    name: 'missing entries: a batch counts as not written after a timeout',
    breaks: 'P1',
    file: 'packages/libraries/client/src/producer/sender.ts',
    edits: [['if (!failure?.retriable) this.#identity', 'this.#identity']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/sender.test.ts',
      title: 'a retry that is out of order keeps its sequence'
    }
  },
  {
    name: 'client: an abandoned transaction function is no longer recognized',
    breaks: 'the isolation of transactions',
    file: 'packages/libraries/client/src/producer/transaction-runner.ts',
    edits: [['this.#abandonedCount++', '']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/transaction-runner.sim.ts',
      title: 'an abandoned function cannot write into a later explicit transaction'
    }
  },
  {
    name: 'the client reports an unanswered commit as not done',
    breaks: 'P2',
    file: 'packages/libraries/client/src/producer/transactions.ts',
    edits: [['      if (isCommit) this.#commitsInDoubt++\n', '']],
    killedBy: {
      file: 'packages/libraries/client/test/contract/producer.sim.ts',
      title: 'a commit that was sent is only repeated'
    },
    simulation: 'test/cluster/exactly-once.sim.ts'
  },
  {
    name: 'missing entries: an omitted offset counts as part of the transaction',
    breaks: 'T1',
    file: 'packages/libraries/client/src/producer/transactions.ts',
    edits: [['findOmitted(offsets, new Set(listResultKeys(response, topics)))', 'undefined']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/transaction-states.test.ts',
      title: 'a commit waits until the response to TxnOffsetCommit includes every offset'
    }
  },
  {
    name: 'missing entries: an omitted partition counts as added',
    breaks: 'T1',
    file: 'packages/libraries/client/src/producer/transactions.ts',
    edits: [[' ?? findOmitted(queues, new Set(added))', '']],
    killedBy: {
      file: 'packages/libraries/client/test/producer/transaction-states.test.ts',
      title: 'a partition that the response to AddPartitionsToTxn omits'
    }
  },
  {
    name: 'json: a fallback discards a large number that is transformed',
    breaks: 'the schema decides the type of an integer',
    file: 'packages/libraries/client/src/serdes/schema-reader.ts',
    edits: [['[...shown, ...discarded.flat()]', 'shown']],
    killedBy: {
      file: 'packages/libraries/client/test/serdes/json-longs.test.ts',
      title: 'a fallback does not replace a large number that the schema transforms'
    }
  },
  {
    name: 'json: a fallback discards a large number',
    breaks: 'the schema decides the type of an integer',
    file: 'packages/libraries/client/src/serdes/schema-reader.ts',
    edits: [['result.issues === undefined && hasLongs', 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/serdes/json-schema.test.ts',
      title: 'the schema decides the type of an integer'
    }
  },
  {
    name: 'json: an array is accepted as an object',
    breaks: 'a record that does not fit its schema is rejected',
    file: 'packages/libraries/client/src/serdes/revival.ts',
    edits: [['if (takesDecoy) return false', '']],
    killedBy: {
      file: 'packages/libraries/client/test/serdes/json-schema.test.ts',
      title: 'a record that does not fit is not accepted as another type'
    }
  },
  {
    name: 'json: a key gains a getter',
    breaks: 'no key changes its bytes',
    file: 'packages/libraries/client/src/serdes/json.ts',
    edits: [['!isWritingValue && parts.changesKey()', 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/serdes/json-schema.test.ts',
      title: 'a key is refused rather than written with other bytes'
    }
  }
]
