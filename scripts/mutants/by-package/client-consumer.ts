// Mutants of packages/libraries/client/src/consumer.
import type { Mutant } from '../mutant.ts'

export const clientConsumerMutants: readonly Mutant[] = [
  {
    name: 'defaults: a group starts at the end',
    breaks: 'a group without options skips no record',
    file: 'packages/libraries/client/src/consumer/options.ts',
    edits: [["'auto.offset.reset': 'earliest'", "'auto.offset.reset': 'latest'"]],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/defaults.sim.ts',
      title: 'a new group gets every committed record'
    }
  },
  {
    name: 'defaults: aborted records are delivered',
    breaks: 'a consumer without options reads only committed records',
    file: 'packages/libraries/client/src/consumer/options.ts',
    edits: [["'read_committed'", "'read_uncommitted'"]],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/defaults.sim.ts',
      title: 'a new group gets every committed record'
    }
  },
  {
    name: 'defaults: an overtaken consumer skips to the end',
    breaks: 'one deleted record costs no retained one',
    file: 'packages/libraries/client/src/consumer/fetch/positions.ts',
    edits: [["strategy.kind !== 'earliest' && !this.#options.acceptsDeletions", 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/defaults.sim.ts',
      title: 'without a group, the position'
    }
  },
  {
    name: 'defaults: a transaction commits an abandoned loop',
    breaks: 'a commit skips no unhandled record',
    file: 'packages/libraries/client/src/consumer/run/transactional-work.ts',
    edits: [['if (records[HAS_UNFINISHED_LOOP])', 'if (false)']],
    killedBy: { file: 'packages/libraries/client/test/consumer/defaults.sim.ts', title: 'aborts a transaction' }
  },
  {
    name: 'defaults: the request for the next record finishes the previous one',
    breaks: 'a commit skips no unhandled record',
    file: 'packages/libraries/client/src/consumer/run/ack-mode.ts',
    edits: [["commitsAutomatically ? 'required' : 'auto'", "'auto'"]],
    killedBy: { file: 'test/client/consumer/finishing.sim.ts', title: 'throws, and loses nothing' }
  },
  {
    name: 'defaults: a stopped stream ignores a missing ack',
    breaks: 'a loop without ack() fails instead of repeating its record silently',
    file: 'packages/libraries/client/src/consumer/run/stream.ts',
    edits: [['this.#isCurrentAcknowledged || !isTracked(pulled)', 'this.#isCurrentAcknowledged || this.#isOver']],
    killedBy: { file: 'test/client/consumer/finishing.sim.ts', title: 'repeats only the record without ack' }
  },
  {
    name: 'defaults: the stream of a share consumer accepts a record without its ack',
    breaks: 'a commit skips no unhandled record',
    file: 'packages/libraries/client/src/share/worker/stream-runner.ts',
    edits: [["this.#ackMode === 'auto' ? 'accept' : 'keep'", "this.#ackMode === 'manual' ? 'keep' : 'accept'"]],
    killedBy: { file: 'test/client/consumer/finishing.sim.ts', title: 'repeats only the record without ack' }
  },
  {
    name: 'defaults: a run skips the records of a matched topic as foreign replays',
    breaks: 'a commit skips no unhandled record',
    file: 'packages/libraries/client/src/consumer/run/former-retry-topics.ts',
    edits: [['if (subscriber.matchesPattern(described.name))', 'if (false)']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/defaults.sim.ts',
      title: 'matches is an ordinary one'
    }
  },
  {
    name: 'start offsets: a later topic starts at its end',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/fetch/start-offsets.ts',
    edits: [['partition >= (this.firstCount(topic) ?? Infinity)', 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/start-offsets.sim.ts',
      title: 'a topic keeps its first start'
    }
  },
  {
    name: 'start offsets: they are not stored at once',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/consumer.ts',
    edits: [['this.#commits.storeStart(started).then(wake)', 'started']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/start-offsets.sim.ts',
      title: 'ready() resolves when the start offsets are stored'
    }
  },
  {
    name: 'start offsets: a later member does not learn the first partition count',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/fetch/start-offsets.ts',
    edits: [['this.maySkip(topic) ? this.firstCount(topic) : undefined', 'undefined']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/start-offsets.sim.ts',
      title: 'member that joins after a partition was added'
    }
  },
  {
    name: 'start offsets: a member reads only the notes of its own partitions',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/fetch/positions.ts',
    edits: [['await starts.fetchNotes(skipping, this.#callOptions)', 'void skipping']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/start-offsets.sim.ts',
      title: 'the owner of an added partition finds the count'
    }
  },
  {
    name: 'start offsets: a run skips the records of a topic that was empty',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/run/retry-topics.ts',
    edits: [['if (this.#isMistaken(record))', 'if (false)']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/topic-names.sim.ts',
      title: 'another member gets all of'
    }
  },
  {
    name: 'start offsets: a run skips the records of a topic that it subscribes to',
    breaks: 'a reader gets every record that is sent after it first started',
    file: 'packages/libraries/client/src/consumer/run/retry-topics.ts',
    edits: [[' && !this.#isRequested(record.topic)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/topic-names.sim.ts',
      title: 'a run that subscribes to'
    }
  },
  {
    name: 'offsets: a commit in a deleted topic counts for its successor',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/assignment.ts',
    edits: [['isOfEarlierTopic ? undefined', 'false ? undefined']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'auto-commit stores the position in a recreated topic'
    }
  },
  {
    name: 'offsets: a handler commits into the successor of its topic',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/assignment.ts',
    edits: [['state?.findDeletedTopicId(committed.offset) ?? ', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'commits no offset of a record whose topic was recreated'
    }
  },
  {
    name: 'misuse: a poll finishes the buffered records of a loop',
    breaks: 'only delivered records are committed',
    file: 'packages/libraries/client/src/consumer/assignment.ts',
    edits: [['if (kept?.has(state)) continue', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/second-reader.test.ts',
      title: 'commits only finished records'
    }
  },
  {
    name: 'a poll skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/consumer.ts',
    edits: [['if (kept === undefined) this.#slot.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/second-reader.test.ts',
      title: 'a poll returns the records that a dropped stream has buffered'
    }
  },
  {
    name: 'offsets: a reset of a lost partition is silent',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/consumer.ts',
    edits: [['this.#resetWarnings?.onLost(this.#assignment.pick(partitions))', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a member whose group has expired while it was cut off'
    }
  },
  {
    name: 'stalls: a deleted topic stalls a mirror',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/libraries/client/src/consumer/consumer.ts',
    edits: [['isMissing ? undefined : ', '']],
    killedBy: { file: 'packages/services/mirror/test/stalls.sim.ts', title: 'an idle flow is healthy' }
  },
  {
    name: 'large records: a later response overtakes one that is left for its size',
    breaks: 'The records of a partition are delivered in order',
    file: 'packages/libraries/client/src/consumer/fetch/fetcher.ts',
    edits: [['hasRecords() && isFull() ? 0 : room - count', 'room - count']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/large-records.sim.ts',
      title: 'decodes about 32 MiB'
    }
  },
  {
    name: 'yields: a poll that yields counts its records as delivered',
    breaks: 'A commit covers only delivered records',
    file: 'packages/libraries/client/src/consumer/fetch/collector.ts',
    edits: [
      ['found = await this.#hold(turnBudget.nextSlice(), records, found, options)', 'await turnBudget.nextSlice()']
    ],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/yielding.sim.ts',
      title: 'a poll that yields has delivered nothing'
    }
  },
  {
    name: 'fetch: an idle partition keeps an expired replica recommendation',
    breaks: 'reading from the closest replica',
    file: 'packages/libraries/client/src/consumer/fetch/fetch-planner.ts',
    edits: [[' || now >= this.#reviewAtMs', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/fetcher.test.ts',
      title: 'an idle partition returns to its leader when the recommendation of a replica expires'
    }
  },
  {
    name: 'readers: a gap within a batch goes unnoticed',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/fetch/fetched-records.ts',
    edits: [[' || batch.count < batch.nextOffset - batch.baseOffset', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader loses no record if the retention cannot be read'
    }
  },
  {
    name: 'readers: a single missing offset is taken for a marker',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/fetch/fetched-records.ts',
    edits: [['batch.baseOffset > nextOffset ||', 'batch.baseOffset > nextOffset + 1 ||']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'one missing offset between two batches is a gap'
    }
  },
  {
    name: 'readers: a marker counts as a gap',
    breaks: 'X1',
    file: 'packages/libraries/client/src/consumer/fetch/fetched-records.ts',
    edits: [['&& hasGap(batch, this.nextOffset))', '&& (batch.isControl || hasGap(batch, this.nextOffset)))']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a transaction marker is not a gap'
    }
  },
  {
    name: 'the client commits unfinished records',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/fetch/partition-state.ts',
    edits: [['return this.unfinished.first ?? this.deliveredOffset', 'return this.position.offset']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/fetch/partition-state.test.ts',
      title: 'the offset to commit stops at the first unfinished record'
    },
    simulation: 'packages/libraries/client/test/consumer/consumer-faults.sim.ts'
  },
  {
    name: 'offsets: a reset skips records silently',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/fetch/reset-warnings.ts',
    edits: [['(await history)?.has(reset.topic) === false', '(await history) !== undefined']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'the warning about a partition without an offset'
    }
  },
  {
    name: 'offsets: auto-commit does not renew them',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/commits.ts',
    edits: [['    this.renewWhenDue()\n', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'auto-commit repeats unchanged offsets hourly'
    }
  },
  {
    name: "offsets: a consumer renews another's commit",
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/commits.ts',
    edits: [['isMember || stored.offset === assignment.committedOffset(state)', 'true']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'renews only its own commits'
    }
  },
  {
    name: 'offsets: an expired offset is restored in a recreated topic',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [['expired.topicId === topics.get(topic)?.topicId', 'true']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a suspended consumer with assign()'
    }
  },
  {
    name: 'pauses: a consumer fails if its group has expired',
    breaks: 'a consumer rejoins after a pause',
    file: 'packages/libraries/client/src/consumer/group/consumer-member.ts',
    edits: [['GROUP_ID_NOT_FOUND && memberEpoch > 0', 'GROUP_ID_NOT_FOUND && memberEpoch < 0']],
    killedBy: {
      file: 'packages/programs/embedded/test/skip.sim.ts',
      title: 'a consumer rejoins a group that has expired'
    }
  },
  {
    name: 'offsets: a deleted topic blocks a rebalance',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/consumer-membership.ts',
    edits: [
      [
        '      const topic = this.#topicNames.get(topicId) ?? cluster.topicName(topicId)\n      if (topic === undefined) continue',
        'const topic = cluster.topicName(topicId)\nif (topic === undefined) return undefined'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a topic that is deleted during a rebalance'
    }
  },
  {
    name: 'client: a commit that a join overtakes is not repeated',
    breaks: 'commits from a handler',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [[' || isRejoining?.() === true', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/rebalance-matrix.sim.ts',
      title: 'every way to consume and commit survives members that join and leave'
    }
  },
  {
    name: 'applications: a commit that the response omits counts as stored',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [[' ?? findOmitted(offsets, answeredPartitions(response))', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a commit that the response omits is sent again'
    }
  },
  {
    name: 'offsets: a renewal overwrites a newer commit',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [[' || !renewing.has(key)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a renewal does not overwrite a commit that overtakes it'
    }
  },
  {
    name: 'offsets: a renewal commits into a recreated topic',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [['topics.get(topic)?.topicId)', 'this.#options.cluster.topicId(topic))']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a renewal does not commit an offset into the successor'
    }
  },
  {
    name: 'offsets: an omitted partition has none',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [['if (omitted !== undefined) throw omitted', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a partition that OffsetFetch omits is requested again'
    }
  },
  {
    name: 'offsets: a commit to an expired group is fatal',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/group/offsets.ts',
    edits: [['memberError(given, generationId)', 'given']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'a commit to a group that has expired'
    }
  },
  {
    name: 'a run skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/reader-slot.ts',
    edits: [['this.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/second-reader.test.ts',
      title: 'continues at the first unfinished record of a dropped stream'
    }
  },
  {
    name: 'misuse: a second reader is admitted while the first handles a record',
    breaks: 'a refused call leaves the running reader alone',
    file: 'packages/libraries/client/src/consumer/reader-slot.ts',
    edits: [[' || this.#isRunning', '']],
    killedBy: { file: 'packages/libraries/client/test/consumer/second-reader.test.ts', title: 'a stopping run refuses' }
  },
  {
    name: 'a store that lacks only a transaction marker is rebuilt',
    breaks: 'Streams state survives a pause',
    file: 'packages/libraries/client/src/consumer/resume/decide-resume.ts',
    edits: [['offset + markerCount < startOffset', 'offset < startOffset']],
    killedBy: {
      file: 'packages/libraries/streams/test/state/checkpoint.test.ts',
      title: 'local state is rebuilt only on evidence'
    },
    simulation: 'packages/libraries/streams/test/retention/pauses.sim.ts'
  },
  {
    name: 'applications: a reader resumes beyond the end of its leader epoch',
    breaks: "a reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-resume.ts',
    edits: [[' || offset > epochEndOffset', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/decide-resume.test.ts',
      title: 'a reader resumes unless its log was truncated or may have lost tombstones that it needs'
    }
  },
  {
    name: 'applications: a reader resumes before the log start',
    breaks: "a reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-resume.ts',
    edits: [['if (offset + markerCount < startOffset)', 'if (false)']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/decide-resume.test.ts',
      title: 'a reader resumes unless its log was truncated or may have lost tombstones that it needs'
    }
  },
  {
    name: 'readers: a leader may lack the epoch of the last record',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-resume.ts',
    edits: [[' || evidence.isEpochAbsent', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader notices an election that returns to an earlier history'
    }
  },
  {
    name: 'readers: tombstones last forever without DescribeConfigs',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/evidence.ts',
    edits: [['{ tombstoneRetentionMs: DELETE_RETENTION_MS }', '{ tombstoneRetentionMs: Infinity }']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'without DescribeConfigs, a reader assumes'
    }
  },
  {
    name: 'readers: the records of a failed poll are skipped',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/guarded-reader.ts',
    edits: [['if (!isAccepted) this.#rewind(observed)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader loses no record if the retention cannot be read'
    }
  },
  {
    name: 'readers: a long pause of a load goes unnoticed',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-removals.ts',
    edits: [['isLoading ? offset :', 'false ? offset :']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader that is behind the end is not up to date'
    }
  },
  {
    name: 'readers: a reported removal goes unnoticed',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-removals.ts',
    edits: [["verdict = 'missed'", "verdict = 'complete'"]],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a loaded partition that misses a tombstone'
    }
  },
  {
    name: 'readers: a load trusts what was cleaned after it began',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-removals.ts',
    edits: [['Math.min(coverage.cleanedOffset, removals.cleanedOffset)', 'removals.cleanedOffset']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/decide-removals.test.ts',
      title: 'a reader of replicas that are cleaned independently'
    }
  },
  {
    name: 'readers: a removal ahead of the position is forgotten',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/decide-removals.ts',
    edits: [['isCovered ? removals.id : NO_COVERAGE.id', 'removals.id']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/decide-removals.test.ts',
      title: 'a reader of replicas that are cleaned independently'
    }
  },
  {
    name: 'readers: a lagging reader counts as up to date',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/guarded-reader.ts',
    edits: [[' || position.offset < followed.target', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader that is behind the end is not up to date'
    }
  },
  {
    name: 'readers: a reset goes unnoticed',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/guarded-reader.ts',
    edits: [['isReset: version !== followed.version', 'isReset: false']],
    killedBy: {
      file: 'packages/services/connect/test/distributed/topic-log.sim.ts',
      title: 'a worker forgets the entries of a topic that was recreated'
    }
  },
  {
    name: 'readers: a state that a task has written counts as empty',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/consumer/resume/guarded-reader.ts',
    edits: [['position.offset > freshness.coveredAtOffset', 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a state that its owner has written to'
    }
  },
  {
    name: 'readers: a reader waits for a truncated end offset',
    breaks: 'X2',
    file: 'packages/libraries/client/src/consumer/resume/guarded-reader.ts',
    edits: [['this.#isTooShort(followed) ?', 'false ?']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a reader stops waiting for an end offset'
    }
  },
  {
    name: 'outages: an interrupted record counts as finished',
    breaks: 'commits never skip an unfinished record',
    file: 'packages/libraries/client/src/consumer/run/outages.ts',
    edits: [['      throw INTERRUPTED\n', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/outages.sim.ts',
      title: 'closes at once during an outage, and commits nothing'
    }
  },
  {
    name: 'stopping: a failed batch leaves a gap',
    breaks: 'a graceful stop redelivers no finished record',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [
      [
        'this.#dropQueuedExceptGaps((state) => isStopped || state.isLeaving)',
        'this.#forgetQueued(({ lane }) => lanes.has(lane))'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/gaps.sim.ts',
      title: 'is split if later records are finished'
    }
  },
  {
    name: 'stopping: an interrupted backoff leaves a gap',
    breaks: 'a graceful stop redelivers no finished record',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [['return !isOver() && isGap()', 'return false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/gaps.sim.ts',
      title: 'a stop during a backoff finishes the record'
    }
  },
  {
    name: 'stopping: every interrupted record is repeated',
    breaks: 'a stop repeats no work without need',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [['return !isOver() && isGap()', 'return !isOver()']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/gaps.sim.ts',
      title: 'a stop repeats no interrupted record'
    }
  },
  {
    name: 'stopping: resumed work has no time limit',
    breaks: 'a stop succeeds in time',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [['() => this.#endResumed())', '() => {})']],
    killedBy: { file: 'packages/libraries/client/test/consumer/run/gaps.sim.ts', title: 'a stop succeeds in time if' }
  },
  {
    name: 'stopping: resumed work fails the run',
    breaks: 'a stop succeeds in time',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [['!signal.aborted && !isResumed', '!signal.aborted']],
    killedBy: { file: 'packages/libraries/client/test/consumer/run/gaps.sim.ts', title: 'a stop succeeds in time if' }
  },
  {
    name: 'outages: later records of a key overtake an interrupted one',
    breaks: 'records of a key are handled in order',
    file: 'packages/libraries/client/src/consumer/run/run.ts',
    edits: [['else if (!isStale(worker.work)) this.#forgetFrom(worker.work)', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/outages.sim.ts',
      title: 'a stop leaves the later records of a waiting key unhandled'
    }
  },
  {
    name: 'client: a loop body runs while its member joins',
    breaks: 'commits from a loop',
    file: 'packages/libraries/client/src/consumer/run/stream.ts',
    edits: [['timeoutMs: POLL_MS,', 'timeoutMs: max === 0 ? 0 : POLL_MS,']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/rebalance-matrix.sim.ts',
      title: 'every way to consume and commit survives members that join and leave'
    }
  },
  {
    name: 'a loop skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/run/stream.ts',
    edits: [['if (!this.#hasRead) this.#engine.slot.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/second-reader.test.ts',
      title: 'continues at the first unfinished record of a dropped stream'
    }
  },
  {
    name: 'misuse: a replaced loop gets the records of the newer one',
    breaks: 'a loop gets only the records of its own topics',
    file: 'packages/libraries/client/src/consumer/run/stream.ts',
    edits: [['this.#hasRead = true', 'this.#hasRead = false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/second-reader.test.ts',
      title: 'another loop has replaced'
    }
  },
  {
    name: 'offsets: transactions do not renew them',
    breaks: 'G2',
    file: 'packages/libraries/client/src/consumer/run/transactional-work.ts',
    edits: [['[...offsets, ...renewed]', 'offsets']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/offset-retention.sim.ts',
      title: 'the transactions of an idle consumer renew its offsets'
    }
  }
]
