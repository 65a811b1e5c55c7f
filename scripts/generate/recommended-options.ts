// The options whose default is kept for compatibility, or depends on the application. reference.ts generates
// docs/reference/recommended-options.md from this table, and test/house/recommended-options.test.ts checks the code of
// the guides and examples against it.

export interface Recommendation {
  /** The option, as it appears in code. */
  readonly name: string
  /** The call or component that takes it. */
  readonly of: string
  /** The first release that has it. */
  readonly release: string
  readonly default: string
  readonly recommended: string
  /** What can happen with the default. */
  readonly harm: string
  readonly rule?: Rule
}

/** A code block or an example file needs one match of `follows` for each match of `applies`. */
export interface Rule {
  readonly applies: RegExp
  readonly follows: RegExp
  /** Code that contains a match is not subject to the rule. */
  readonly unless?: RegExp
  /** Each is a file, and a string that identifies one of its code blocks. */
  readonly exceptions?: readonly (readonly [file: string, code: string])[]
}

const TEST_OR_KAFKAJS = /\b(test|it|simulateKafka)\(|kafkajs'/

/** These show one feature, and need no guarantee. */
const FIRST_STREAMS = ['docs/guides/streams.md', 'await using streams'] as const
const METRICS_STREAMS = ['docs/guides/metrics.md', 'toPrometheus'] as const
const CHAT_STREAMS = ['examples/collaboration/groups/analytics.ts', 'analytics'] as const

const consumers: Recommendation[] = [
  {
    name: 'onShutdown',
    of: 'every long-running program',
    release: '0.10',
    default: 'no signal handlers',
    recommended: '`onShutdown(() => kafka.close())`',
    harm: 'A restarted consumer receives nothing for 45 s, and repeats uncommitted records.',
    rule: {
      // A complete program, rather than an excerpt or a module, that handles records or jobs.
      applies: /^(?=.*new Kafka(Streams)?\().*(\.(run|runBatch|work)\(|new KafkaStreams\()/s,
      follows: /\bonShutdown\(/,
      unless: /\b(test|it|simulateKafka)\(|stop\.abort\(\)|^export /m,
      exceptions: [
        FIRST_STREAMS,
        ['docs/guides/from-kafkajs.md', 'Hello KafkaJS'],
        ['docs/guides/queues.md', 'sales.csv']
      ]
    }
  },
  {
    name: 'isOutage',
    of: '`run`',
    release: '0.11',
    default: 'none',
    recommended: 'the connection errors of your database',
    harm: 'An outage turns valid records into dead letters, whose replay can overwrite newer data.'
  },
  {
    name: 'retry',
    of: '`run`',
    release: '0.1',
    default: 'no retries',
    recommended: '`backoff(5)`',
    harm: 'One transient error ends the run, or creates a dead letter.'
  },
  {
    name: 'deadLetter',
    of: '`run`',
    release: '0.1',
    default: 'none',
    recommended: 'a topic',
    harm: 'One bad record ends the run, again after each restart.',
    rule: {
      applies: /^(?=.*new Kafka\().*\.(run|runBatch)\(/s,
      follows: /\bdeadLetter\b/,
      unless: TEST_OR_KAFKAJS
    }
  },
  {
    name: 'timeoutMs',
    of: '`run`',
    release: '0.7',
    default: 'no limit',
    recommended: 'more than your slowest handler needs',
    harm: 'A hung handler blocks its partition forever.'
  }
]

const queues: Recommendation[] = [
  {
    name: 'keepRetries',
    of: '`work`',
    release: '0.9',
    default: '`false`',
    recommended: "`true`, unless the next job redoes a failed one's work",
    harm: 'A newer job with the same id supersedes a failed job, which is then not retried. With `true`, the brokers store the retry, and the newer job waits for it.',
    rule: { applies: /\.schedule\(.*\.work\(/s, follows: /keepRetries: true/, unless: TEST_OR_KAFKAJS }
  },
  {
    name: 'isOutage',
    of: '`work`',
    release: '0.11',
    default: 'none',
    recommended: 'the connection errors of your database',
    harm: 'An outage uses up the attempts of every job.'
  },
  {
    name: 'attempts',
    of: '`work`',
    release: '0.5',
    default: '5',
    recommended: 'enough for errors that `isOutage` misses, such as 12',
    harm: 'An outage of 15 s fails jobs.'
  },
  {
    name: 'backoff',
    of: '`work`',
    release: '0.5',
    default: 'from 1 s to 60 s',
    recommended: 'from 5 s to 1 hour',
    harm: 'A long outage uses up an attempt every minute.'
  },
  {
    name: 'timeoutMs',
    of: '`work`',
    release: '0.5',
    default: 'no limit',
    recommended: 'more than your slowest job needs',
    harm: 'A hung handler holds its job forever.'
  },
  {
    name: 'timeoutMs',
    of: '`kafka.close`',
    release: '0.2',
    default: '9 s',
    recommended: "a few seconds less than your supervisor's limit",
    harm: 'A deployment aborts running jobs after 5.25 s.'
  },
  {
    name: 'failedRetentionMs',
    of: '`queue`',
    release: '0.6',
    default: 'no limit',
    recommended: 'such as 30 days',
    harm: 'Failed jobs accumulate.'
  },
  {
    name: 'value',
    of: '`queue`',
    release: '0.5',
    default: 'no validation',
    recommended: '`json(schema)`',
    harm: 'In JSON, a `Date` silently becomes a string.'
  }
]

const streams: Recommendation[] = [
  {
    name: 'closed',
    of: '`KafkaStreams`',
    release: '0.10',
    default: 'not awaited',
    recommended: '`await streams.closed`',
    harm: 'A failed application exits with code 0.',
    rule: { applies: /new KafkaStreams\(/, follows: /\.closed\b/, unless: TEST_OR_KAFKAJS, exceptions: [FIRST_STREAMS] }
  },
  {
    name: 'processingGuarantee',
    of: '`KafkaStreams`',
    release: '0.2',
    default: "`'at_least_once'`",
    recommended: "`'exactly_once_v2'`",
    harm: 'After a crash, records count twice, and some joins lose results.',
    rule: {
      applies: /new KafkaStreams\(/,
      follows: /exactly_once_v2/,
      unless: TEST_OR_KAFKAJS,
      exceptions: [FIRST_STREAMS, METRICS_STREAMS, CHAT_STREAMS]
    }
  },
  {
    name: 'errorsDeadLetterQueueTopicName',
    of: '`KafkaStreams`',
    release: '0.2',
    default: 'none',
    recommended: 'a topic',
    harm: 'One bad record stops the application.'
  },
  {
    name: 'ensureExplicitInternalResourceNaming',
    of: '`KafkaStreams`',
    release: '0.2',
    default: '`false`',
    recommended: '`true`',
    harm: 'An edit of the topology renames its stores, and the new version refuses to start.'
  },
  {
    name: 'streamTimeIdleAdvanceMs',
    of: '`KafkaStreams`',
    release: '0.3',
    default: 'off',
    recommended: "more than your producers' longest delay",
    harm: 'The last window of an idle partition stays open.'
  },
  {
    name: 'requireCommittedOffsets',
    of: '`KafkaStreams`',
    release: '0.10',
    default: '`false`',
    recommended: '`true`',
    harm: 'On Apache Kafka, an application that was stopped for a week processes its input again.'
  }
]

const schemas: Recommendation[] = [
  {
    name: 'autoRegisterSchemas',
    of: "a producer's serde",
    release: '0.1',
    default: '`true`',
    recommended: '`false`, if your pipeline registers schemas',
    harm: 'Any program can register a new version.'
  },
  {
    name: 'match.confluent',
    of: 'the registry, the REST proxy and converters',
    release: '0.9',
    default: '`false`',
    recommended: "`true` only when you migrate from Confluent's",
    harm: 'Schema ids, compatibility levels and stored bytes can change in the migration.'
  }
]

const tests: Recommendation[] = [
  {
    name: 'auto.create.topics.enable',
    of: '`config` of `startKafka`',
    release: '0.1',
    default: '`true`',
    recommended: '`false`, as in production',
    harm: 'A test passes although nothing creates a topic that the program needs.'
  },
  {
    name: 'brokers',
    of: '`startKafka`',
    release: '0.2',
    default: '1',
    recommended: '3, in a test that stops a broker',
    harm: 'Failover stays untested.'
  },
  {
    name: '--propagate-sigint',
    of: '`odradek exec`',
    release: '0.9',
    default: 'off',
    recommended: 'on, in scripts',
    harm: 'After Ctrl-C, the calling script continues with its next command.',
    rule: { applies: /^ +odradek exec /m, follows: /--propagate-sigint/ }
  }
]

const storedData: Recommendation[] = [
  {
    name: 'odradek.exact.types',
    of: 'the Protobuf converter',
    release: '0.5',
    default: '`false`',
    recommended: '`true`',
    harm: 'Times are rounded to milliseconds, and Avro and Parquet files cannot store a `uint64` of 2^63 or more.'
  },
  {
    name: 'odradek.bare.decimals',
    of: 'the Avro converter',
    release: '0.4',
    default: '`false`',
    recommended: '`true`',
    harm: "Serdes and Confluent's converter read a key or value that is only a decimal as a wrong number."
  },
  {
    name: 'odradek.time.types.enabled',
    of: 'the S3 sink',
    release: '0.5',
    default: '`false`',
    recommended: '`true`',
    harm: "Debezium's dates and times are written as plain numbers."
  },
  {
    name: 'topic.escape.enabled',
    of: 'the PostgreSQL source',
    release: '0.5',
    default: '`false`',
    recommended: '`true`, if table names have special characters',
    harm: 'The task fails if two table names map to the same topic.'
  },
  {
    name: 'unlogged.changes',
    of: 'the PostgreSQL source',
    release: '0.5',
    default: '`warn`',
    recommended: '`evolve`, or `snapshot` if a consumer ignores headers; not for an outbox',
    harm: 'Rows that `ALTER TABLE` changes stay outdated in target tables.',
    rule: { applies: /^connector\.class=PostgresSource/m, follows: /unlogged\.changes=(evolve|snapshot)/ }
  },
  {
    name: 'unreadable.tables',
    of: 'the PostgreSQL source',
    release: '0.11',
    default: '`fail`',
    recommended: '`pause`, with an alert on `odradek_postgres_stalled_seconds`',
    harm: 'One table that the role may not read stops all tables, and the slot retains WAL until you restart the task.',
    rule: { applies: /^connector\.class=PostgresSource/m, follows: /unreadable\.tables=pause/ }
  },
  {
    name: 'columns.follow.source',
    of: 'the PostgreSQL and Iceberg sinks',
    release: '0.6',
    default: '`false`',
    recommended: '`true`, with the PostgreSQL source',
    harm: 'Dropped and renamed columns stay in the target table.',
    rule: { applies: /^topics(\.regex)?=shop\W+public/m, follows: /columns\.follow\.source=true/ }
  },
  {
    name: 'iceberg.tables.time-types-enabled',
    of: 'the Iceberg sink',
    release: '0.4',
    default: '`false`',
    recommended: '`true`',
    harm: 'Without upserts, the time, decimal and UUID types of Avro and Debezium do not get the matching column types.'
  },
  {
    name: 'iceberg.tables.text-fallback-enabled',
    of: 'the Iceberg sink',
    release: '0.5',
    default: '`false`',
    recommended: '`true`',
    harm: 'A new column gets the type of its first value, which later values may not fit.'
  },
  {
    name: 'odradek.quorum.dynamic.enable',
    of: 'a new cluster with `controller.quorum.voters`',
    release: '0.4',
    default: '`false`',
    recommended: '`true`',
    harm: 'The quorum is static, so you cannot add or remove a controller while it runs.'
  }
]

export const RECOMMENDATIONS = {
  Consumers: consumers,
  Queues: queues,
  Streams: streams,
  'Schemas and migrations': schemas,
  Tests: tests,
  'Stored data': storedData
} as const
