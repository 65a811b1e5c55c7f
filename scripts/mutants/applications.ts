// Bugs in the rules that decide what clients, queues and Streams keep.
import type { Mutant } from './mutant.ts'

export const applicationMutants: readonly Mutant[] = [
  {
    name: 'applications: a commit that the response omits counts as stored',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/offsets.ts',
    edits: [[' ?? findOmitted(offsets, answeredPartitions(response))', '']],
    killedBy: {
      file: 'packages/client/test/consumer/offset-retention.sim.ts',
      title: 'a commit that the response omits is sent again'
    }
  },
  {
    name: 'applications: headers in an iterable are dropped',
    breaks: 'no input is dropped silently',
    file: 'packages/client/src/producer/prepared-record.ts',
    edits: [['!Array.isArray(headers) && isIterable(headers)', 'false']],
    killedBy: {
      file: 'packages/client/test/producer/header-forms.test.ts',
      title: 'every iterable of pairs is stored as headers, also an iterator that several records share'
    }
  },
  {
    name: 'applications: settings in a Map are ignored',
    breaks: 'no input is dropped silently',
    file: 'packages/client/src/options.ts',
    edits: [['ownEntries(over)', 'Object.entries(over)']],
    killedBy: { file: 'packages/client/test/producer/header-forms.test.ts', title: 'settings in a Map are not ignored' }
  },
  {
    name: 'applications: the kafkajs adapter drops headers in a Map',
    breaks: 'no input is dropped silently',
    file: 'packages/kafkajs/src/producer.ts',
    edits: [['ownEntries(headers)', 'Object.entries(headers)']],
    killedBy: { file: 'packages/kafkajs/test/producer.test.ts', title: 'headers in a Map or another iterable are sent' }
  },
  {
    name: 'applications: a reader resumes beyond the end of its leader epoch',
    breaks: "a reader has every key's last value",
    file: 'packages/client/src/consumer/resume/decide-resume.ts',
    edits: [[' || offset > epochEndOffset', '']],
    killedBy: {
      file: 'packages/client/test/consumer/resume/decide-resume.test.ts',
      title: 'a reader resumes unless its log was truncated or may have lost tombstones that it needs'
    }
  },
  {
    name: 'applications: a reader resumes before the log start',
    breaks: "a reader has every key's last value",
    file: 'packages/client/src/consumer/resume/decide-resume.ts',
    edits: [['if (offset + markerCount < startOffset)', 'if (false)']],
    killedBy: {
      file: 'packages/client/test/consumer/resume/decide-resume.test.ts',
      title: 'a reader resumes unless its log was truncated or may have lost tombstones that it needs'
    }
  },
  {
    name: 'applications: a store without a changelog is emptied',
    breaks: 'the only copy of a store is kept',
    file: 'packages/streams/src/state/checkpoint.ts',
    edits: [['if (!evidence.hasChangelog)', 'if (false)']],
    killedBy: {
      file: 'packages/streams/test/state/checkpoint.test.ts',
      title: 'local state is rebuilt only on evidence that it may differ from its changelog'
    }
  },
  {
    name: 'applications: a store is reused with a recreated changelog',
    breaks: 'a reused store equals a rebuilt one',
    file: 'packages/streams/src/state/checkpoint.ts',
    edits: [['if (differs(evidence.topicId))', 'if (false)']],
    killedBy: {
      file: 'packages/streams/test/state/checkpoint.test.ts',
      title: 'local state is rebuilt only on evidence that it may differ from its changelog'
    }
  },
  {
    name: 'applications: unlogged entries become part of a logged store',
    breaks: 'a reused store equals a rebuilt one',
    file: 'packages/streams/src/state/checkpoint.ts',
    edits: [["if (evidence.localEntries === 'unlogged')", 'if (false)']],
    killedBy: {
      file: 'packages/streams/test/state/checkpoint.test.ts',
      title: 'local state is rebuilt only on evidence that it may differ from its changelog'
    }
  },
  {
    name: 'applications: a new derived store is not filled',
    breaks: 'a derived store agrees with its parents',
    file: 'packages/streams/src/upgrade/derived-stores.ts',
    edits: [['discarded.has(store) || this.#isBehind(store)', 'discarded.has(store)']],
    killedBy: {
      file: 'packages/streams/test/upgrade/derived-stores.test.ts',
      title: 'a new filter and a new count are filled from their table'
    }
  },
  {
    name: 'applications: a new table silently lacks the consumed input',
    breaks: 'state is lost only with consent',
    file: 'packages/streams/src/upgrade/derived-stores.ts',
    edits: [["if (method === 'input' && this.#lacksInput(store))", 'if (false)']],
    killedBy: {
      file: 'packages/streams/test/upgrade/derived-stores.test.ts',
      title: 'a new table of a consumed topic is refused'
    }
  },
  {
    name: 'applications: repartitionAfterProcessors has no effect',
    breaks: 'records are partitioned by their current key',
    file: 'packages/streams/src/dsl/streams-builder.ts',
    edits: [['if (traits.isCustom)', 'if (false)']],
    killedBy: {
      file: 'packages/streams/test/dsl/optimisation.test.ts',
      title: 'with repartitionAfterProcessors, the repartition topic gets the values that processValues returns'
    }
  },
  {
    name: 'applications: a failed query counts as a missing key',
    breaks: 'a missing result is not an answer',
    file: 'packages/streams/src/queries/local-state.ts',
    edits: [["each.failureReason === 'STORE_EXCEPTION'", 'false']],
    killedBy: {
      file: 'packages/streams/test/failures/source-tables.sim.ts',
      title: 'a query that fails in the store is not reported as a missing key'
    }
  },
  {
    name: 'applications: a size limit ends the protection of open windows',
    breaks: 'a changelog keeps open windows',
    file: 'packages/streams/src/retention/changelog-policy.ts',
    edits: [
      [
        "|| explicit['retention.ms'] !== undefined",
        "|| (explicit['retention.ms'] ?? explicit['retention.bytes']) !== undefined"
      ]
    ],
    killedBy: {
      file: 'packages/streams/test/retention/owners.sim.ts',
      title: 'a size limit in topicConfigs leaves the protection from long stops on'
    }
  },
  {
    name: 'applications: a store on disk is written after a rejected commit',
    breaks: 'the disk is never ahead of Kafka',
    file: 'packages/streams/src/thread/stream-thread.ts',
    edits: [['if (isCommitted)\n', 'if (true)\n']],
    killedBy: {
      file: 'packages/streams/test/failures/commits.sim.ts',
      title: 'offsets that a rebalance refuses are committed later, and the store is written only then'
    }
  },
  {
    name: 'applications: an upgrade discards state without consent',
    breaks: 'state is lost only with consent',
    file: 'packages/streams/src/upgrade/compare.ts',
    edits: [['loses.filter((each) => accepted.includes(conflictId(each)))', 'loses']],
    killedBy: { file: 'packages/streams/test/upgrade/compare.test.ts', title: 'a filter before an unnamed store' }
  },
  {
    name: 'applications: a Quartz schedule runs on other days without a warning',
    breaks: 'an ambiguous schedule is reported',
    file: 'packages/client/src/queue/commands.ts',
    edits: [['[ambiguity, describeOtherReadings(rule)]', '[ambiguity]']],
    killedBy: {
      file: 'packages/client/test/queue/ids/ids.sim.ts',
      title: 'the weekday numbers of Quartz warn once even with strict, and the advice runs from Monday to Friday'
    }
  },
  {
    name: 'applications: a late trim deletes the jobs of a recreated queue',
    breaks: 'a trim deletes only finished jobs',
    file: 'packages/client/src/admin/offsets.ts',
    edits: [['unknownTaggedFields: topicId ?', 'unknownTaggedFields: false ?']],
    killedBy: {
      file: 'packages/client/test/queue/trim.slow.test.ts',
      title: 'a trim whose request arrives late spares the jobs of a topic that was created again'
    }
  },
  {
    name: 'applications: a new leader accepts job commands before it has loaded the ids',
    breaks: 'a held job is released, replaced or cancelled exactly once',
    file: 'packages/broker/src/delivery/partition-delivery.ts',
    edits: [["this.#held.state === 'loaded' ? this.#held.jobs : undefined", 'this.#held.jobs']],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'a new leader refuses commands until it knows the pending job'
    }
  }
]
