// kafka-run-class CLASS ARGUMENT…: the command behind a main class of Kafka. Scripts use it for tools that once had no
// script: `kafka-run-class.sh kafka.tools.GetOffsetShell`. Java packages have changed between releases, the names of
// classes have not.
import { processIo, type ToolIo } from '../tool/tool.ts'

interface Command {
  main(argv: readonly string[], io?: ToolIo): Promise<number>
}

const commands: Readonly<Record<string, () => Promise<Command>>> = {
  AclCommand: () => import('./kafka-acls.ts'),
  BrokerApiVersionsCommand: () => import('./kafka-broker-api-versions.ts'),
  ClientMetricsCommand: () => import('./kafka-client-metrics.ts'),
  ClusterTool: () => import('./kafka-cluster.ts'),
  ConfigCommand: () => import('./kafka-configs.ts'),
  ConnectInternalTopics: () => import('./connect-internal-topics.ts'),
  ConsoleConsumer: () => import('./kafka-console-consumer.ts'),
  ConsoleProducer: () => import('./kafka-console-producer.ts'),
  ConsoleShareConsumer: () => import('./kafka-console-share-consumer.ts'),
  ConsumerGroupCommand: () => import('./kafka-consumer-groups.ts'),
  ConsumerPerformance: () => import('./kafka-consumer-perf-test.ts'),
  DelegationTokenCommand: () => import('./kafka-delegation-tokens.ts'),
  DeleteRecordsCommand: () => import('./kafka-delete-records.ts'),
  DumpLogSegments: () => import('./kafka-dump-log.ts'),
  EndToEndLatency: () => import('./kafka-e2e-latency.ts'),
  FeatureCommand: () => import('./kafka-features.ts'),
  GetOffsetShell: () => import('./kafka-get-offsets.ts'),
  GroupsCommand: () => import('./kafka-groups.ts'),
  LeaderElectionCommand: () => import('./kafka-leader-election.ts'),
  LogDirsCommand: () => import('./kafka-log-dirs.ts'),
  MetadataQuorumCommand: () => import('./kafka-metadata-quorum.ts'),
  MetadataShell: () => import('./kafka-metadata-shell.ts'),
  ProducerPerformance: () => import('./kafka-producer-perf-test.ts'),
  ReassignPartitionsCommand: () => import('./kafka-reassign-partitions.ts'),
  ReplicaVerificationTool: () => import('./kafka-replica-verification.ts'),
  ShareConsumerPerformance: () => import('./kafka-share-consumer-perf-test.ts'),
  ShareGroupCommand: () => import('./kafka-share-groups.ts'),
  StorageTool: () => import('../kafka-storage.ts'),
  StreamsGroupCommand: () => import('./kafka-streams-groups.ts'),
  StreamsResetter: () => import('./kafka-streams-application-reset.ts'),
  TopicCommand: () => import('./kafka-topics.ts'),
  TransactionsCommand: () => import('./kafka-transactions.ts'),
  VerifiableConsumer: () => import('./kafka-verifiable-consumer.ts'),
  VerifiableProducer: () => import('./kafka-verifiable-producer.ts'),
  VerifiableShareConsumer: () => import('./kafka-verifiable-share-consumer.ts')
}

export async function main([name, ...args]: readonly string[], io: ToolIo = processIo): Promise<number> {
  if (name === undefined) {
    io.err('USAGE: kafka-run-class classname [opts]\n')
    return 1
  }
  const className = name.slice(name.lastIndexOf('.') + 1)
  if (!/^(org\.apache\.)?kafka\./.test(name) || !Object.hasOwn(commands, className)) {
    io.err(
      `There is no command for the class ${name}, and no Java. These classes have one: ${Object.keys(commands).join(', ')}\n`
    )
    return 1
  }
  return (await commands[className]()).main(args, io)
}
