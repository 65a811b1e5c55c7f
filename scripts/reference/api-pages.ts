// The options of the client, the serdes, Streams and the brokers for tests.
import { members } from './doc-comments.ts'
import { code, page, table } from './markdown.ts'

/** Settings with the meaning that they have in Java. The page only names them, and their types have the comments. */
const AS_IN_JAVA = new Set(
  `application.server replication.factor max.task.idle.ms buffered.records.per.partition poll.ms
  repartition.purge.interval.ms acceptable.recovery.lag max.warmup.replicas probing.rebalance.interval.ms
  rack.aware.assignment.traffic_cost rack.aware.assignment.non_overlap_cost state.cleanup.delay.ms
  state.cleanup.dir.max.age.ms task.timeout.ms default.dsl.store dsl.store.suppliers.class
  ensure.explicit.internal.resource.naming num.standby.replicas`.split(/\s+/)
)

/** Each source is a file below `packages`, followed by names of its types. */
function options(...sources: string[]): string {
  const all = sources.flatMap((source) => {
    const [file, ...types] = source.split(' ')
    return types.flatMap((type) => members(file, type))
  })
  const described = all.filter(({ name, doc }) => doc !== '' && !AS_IN_JAVA.has(name))
  const rows = described.map(({ name, doc }) => [code(name), doc])
  const plain = all.filter((member) => !described.includes(member)).map(({ name }) => code(name))
  return table(['option', 'description'], rows) + (plain.length === 0 ? '' : `\n\nAlso: ${plain.join(', ')}.`)
}

export const optionsPage = (): string =>
  page(
    'Options',
    "Clients also take [Kafka's settings](settings.md#every-client). A name with dots can be written in camelCase: `application.id` is `applicationId`. A setting that is only named here has the same meaning as in Java.",
    {
      Kafka: options(
        'libraries/client/src/kafka.ts KafkaOptions',
        'libraries/client/src/security/security.ts TypedSecurity'
      ),
      TLS: options('libraries/client/src/security/security.ts TlsClientOptions'),
      'Every call': options('libraries/client/src/types.ts CallOptions'),
      Topic: options('libraries/client/src/topic.ts TopicOptions'),
      Producer: options('libraries/client/src/producer/producer.ts ProducerOptions'),
      Record: options('libraries/client/src/producer/types.ts ProducerRecord'),
      Consumer: options('libraries/client/src/consumer/options.ts ConsumerOptions'),
      stream: options('libraries/client/src/consumer/run/stream.ts StreamOptions'),
      run: options('libraries/client/src/consumer/run/run-options.ts RunOptions'),
      runBatch: options('libraries/client/src/consumer/run/run-options.ts BatchOptions'),
      replayDeadLetters: options('libraries/client/src/failures/replay.ts ReplayOptions'),
      describeGroupLag: options('libraries/client/src/admin/group-lag.ts GroupLagOptions'),
      retryTopics: options('libraries/client/src/consumer/run/run-options.ts RetryTopicsOptions'),
      'run of a share consumer': options('libraries/client/src/share/options.ts ShareRunOptions'),
      queue: options('libraries/queue/src/options.ts QueueOptions'),
      'add of a queue': options(
        'libraries/queue/src/options.ts JobOptions',
        'libraries/queue/src/options.ts AddManyOptions'
      ),
      'work of a queue': options('libraries/queue/src/work-options.ts WorkOptions'),
      'results of a queue': options('libraries/queue/src/results/options.ts ResultsOptions'),
      'result of a queue': options('libraries/queue/src/results/options.ts WaitOptions'),
      SchemaRegistry: options(
        'libraries/schema-registry/src/registry-connection.ts ConnectionOptions',
        'libraries/schema-registry/src/schema-registry.ts SchemaRegistryOptions'
      ),
      'Registry serdes': options(
        'libraries/schema-registry/src/schema-serde.ts SerdeOptions',
        'libraries/schema-registry/src/avro/serde.ts AvroOptions',
        'libraries/schema-registry/src/protobuf/serde.ts ProtobufOptions',
        'libraries/schema-registry/src/json-schema/serde.ts JsonSchemaOptions'
      ),
      KafkaStreams: options(
        'libraries/streams/src/runtime/settings.ts StreamsSettings',
        'libraries/streams/src/runtime/options.ts StreamsOptions'
      ),
      'Tables and stores': options('libraries/streams/src/dsl/options.ts StoreOptions MaterializedOptions'),
      startKafka: options('programs/embedded/src/start-kafka.ts StartKafkaOptions'),
      simulateKafka: options('programs/embedded/src/simulate-kafka.ts SimulateKafkaOptions')
    }
  )
