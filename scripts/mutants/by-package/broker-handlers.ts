// Mutants of packages/node/broker/src/handlers.
import type { Mutant } from '../mutant.ts'

export const brokerHandlersMutants: readonly Mutant[] = [
  {
    name: 'failover: an isolated leader acknowledges acks=1',
    breaks: 'X4',
    file: 'packages/node/broker/src/handlers/00-produce.ts',
    edits: [['request.acks === 1 && needsConfirmation(broker, partition)', 'false']],
    killedBy: { file: 'test/cluster/shapes/rules.sim.ts', title: 'a replaced leader gets acks=1 writes' },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'adding: a topic without delays stores a command',
    breaks: 'a command is never stored as an ordinary job',
    file: 'packages/node/broker/src/handlers/00-produce.ts',
    edits: [['rewrite: findCommandCheck(partition)', 'rewrite: undefined']],
    killedBy: {
      file: 'test/queue/adding.sim.ts',
      title: 'no command becomes an ordinary job just after'
    }
  },
  {
    name: 'access: Describe suffices to produce',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/00-produce.ts',
    edits: [['topicCode(WRITE,', 'topicCode(8,']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: 'refused batches: the batch behind a refused one reaches the log',
    breaks: 'D1',
    file: 'packages/node/broker/src/handlers/00-produce.ts',
    edits: [['if (earlierError !== ErrorCode.NONE)', 'if (false)']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'the batches behind a refused one get its error'
    }
  },
  {
    name: 'refused batches: a batch that fails after its append is not remembered',
    breaks: 'D1',
    file: 'packages/node/broker/src/handlers/00-produce.ts',
    edits: [['broker.refusedBatches.add(context, sent, errorCode)', 'void sent']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'a batch that was appended and then lost also holds back the next one'
    }
  },
  {
    name: 'fetch: a parked fetch does not report a revoked ACL',
    breaks: 'ACLs',
    file: 'packages/node/broker/src/handlers/01-fetch.ts',
    edits: [['session?.partitions.reviewMetadata(broker.image)', '']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/fetch-failures.test.ts',
      title: 'a parked fetch meets a revoked ACL'
    }
  },
  {
    name: 'access: Fetch needs no Read',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/01-fetch.ts',
    edits: [['gate.codeFor(READ, TOPIC, topic) !== ErrorCode.NONE', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: 'access: a client fetches as a follower',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/01-fetch.ts',
    edits: [['gate.codeFor(CLUSTER_ACTION, CLUSTER, CLUSTER_NAME) === ErrorCode.NONE', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/cve.test.ts',
      title: 'CVE-2018-1288: a client that may only read a topic cannot fetch it as a broker'
    }
  },
  {
    name: 'tiered after compaction: a new replica skips compacted segments',
    breaks: 'O4',
    file: 'packages/node/broker/src/handlers/02-list-offsets.ts',
    edits: [['request.replicaId >= 0 &&', 'false &&']],
    killedBy: { file: 'test/tiered/tiered-compacted.sim.ts', title: 'a new replica does not begin among' },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered: a search by time skips the remote records',
    breaks: 'R2',
    file: 'packages/node/broker/src/handlers/02-list-offsets.ts',
    edits: [['log.remote ?? log', 'log']],
    killedBy: {
      file: 'test/tiered/tiered-incidents.sim.ts',
      title: 'every kind of ListOffsets knows the remote records'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'access: Metadata creates topics for anyone',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/03-metadata.ts',
    edits: [['return gate.codeFor(CREATE, TOPIC, name)', 'return ErrorCode.NONE']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: 'hide the topics that a client may not describe, and keep it from creating any'
    }
  },
  {
    name: 'access: Metadata lists hidden topics',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/03-metadata.ts',
    edits: [['gate?.shows(DESCRIBE, TOPIC, name) ?? true', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: 'hide the topics that a client may not describe, and keep it from creating any'
    }
  },
  {
    name: 'load: Metadata keeps its permit while a topic is created',
    breaks: "a read never waits for another request's controller",
    file: 'packages/node/broker/src/handlers/03-metadata.ts',
    edits: [['.withoutPermit(created)', '.withoutPermit(Promise.resolve()).then(() => created)']],
    killedBy: {
      file: 'packages/node/broker/test/handlers/large-cluster.slow.test.ts',
      title: 'large reads that wait for the creation of a topic'
    }
  },
  {
    name: 'access: OffsetFetch serves any group',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/09-offset-fetch.ts',
    edits: [['gate?.codeFor(DESCRIBE, GROUP, group.groupId) ?? ', '']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: 'access: OffsetFetch lists hidden topics',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/09-offset-fetch.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, name)', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: "to describe a topic are needed to see it among all of a group's offsets"
    }
  },
  {
    name: 'load: FindCoordinator keeps its permit while its topic is created',
    breaks: "a read never waits for another request's controller",
    file: 'packages/node/broker/src/handlers/10-find-coordinator.ts',
    edits: [['await context.withoutPermit(errors)', '']],
    killedBy: {
      file: 'packages/node/broker/test/handlers/large-cluster.slow.test.ts',
      title: 'large reads that wait for the creation of a topic'
    }
  },
  {
    name: 'access: anyone creates ACLs',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/30-create-acls.ts',
    edits: [['needsCluster(ALTER)', '() => undefined']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: "access: anyone creates another user's token",
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/38-create-delegation-token.ts',
    edits: [['createGate(node, context)?.codeFor(AclOperation.CREATE_TOKENS, ResourceType.USER, owner) ?? ', '']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: "access: anyone reads another user's token",
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/41-describe-delegation-token.ts',
    edits: [['gate.shows(AclOperation.DESCRIBE_TOKENS, ResourceType.USER, owner)', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: "decide who gets the secret of another user's token"
    }
  },
  {
    name: "queue limits: a worker's pause carries other settings",
    breaks: 'a worker cannot alter its topic',
    file: 'packages/node/broker/src/handlers/44-incremental-alter-configs.ts',
    edits: [['configs.length !== 1', 'configs.length === 0']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/worker-pause.sim.ts',
      title: 'a worker may request a pause, and change nothing else'
    }
  },
  {
    name: 'queue limits: a reader may pause a queue',
    breaks: 'only a worker may request a pause',
    file: 'packages/node/broker/src/handlers/44-incremental-alter-configs.ts',
    edits: [['READ, TOPIC, resourceName) && gate.shows(WRITE, TOPIC, resourceName)', 'READ, TOPIC, resourceName)']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/worker-pause.sim.ts',
      title: 'only a worker may request a pause'
    }
  },
  {
    name: 'access: anyone sets passwords',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/51-alter-user-scram-credentials.ts',
    edits: [['needsCluster(ALTER)', '() => undefined']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: 'access: a pattern subscribes to hidden topics',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/68-consumer-group-heartbeat.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, topic)', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: 'limit a subscription by expression to the topics that the member may describe'
    }
  },
  {
    name: 'access: DescribeTopicPartitions lists hidden topics',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/75-describe-topic-partitions.ts',
    edits: [['!gate.shows(DESCRIBE, TOPIC, name)', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: 'are also needed for the rarer forms of requests'
    }
  },
  {
    name: 'access: a streams group creates topics for anyone',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/88-streams-group-heartbeat.ts',
    edits: [['gate.shows(CREATE, TOPIC, name)', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: 'decide about the topics that a streams group creates and shows'
    }
  },
  {
    name: "access: a share group's offsets list hidden topics",
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/handlers/90-describe-share-group-offsets.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, topicName)', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: "to describe a topic are needed to see it among all of a group's offsets"
    }
  }
]
