// Bugs that let a client do or see more than its ACLs allow.
import type { Mutant } from './mutant.ts'

const breaks = 'a client does only what its ACLs allow'

export const aclMutants: readonly Mutant[] = [
  {
    name: 'access: an ACL applies to every host',
    breaks,
    file: 'packages/security/src/acls.ts',
    edits: [['!coversHost(entry.host, client.host)', 'false']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: "entries are for one host or all hosts, with addresses in Java's format"
    }
  },
  {
    name: 'access: every operation implies Describe',
    breaks,
    file: 'packages/security/src/acls.ts',
    edits: [['impliesDescribe.has(entry.operation)', 'true']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'an entry allows its operation, the description that this implies, and nothing else'
    }
  },
  {
    name: 'access: AlterConfigs implies every operation',
    breaks,
    file: 'packages/security/src/acls.ts',
    edits: [['operation === AclOperation.DESCRIBE_CONFIGS && entry', 'entry']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'an entry allows its operation, the description that this implies, and nothing else'
    }
  },
  {
    name: 'access: a subnet contains every address',
    breaks,
    file: 'packages/security/src/subnet.ts',
    edits: [['bits.startsWith(prefix)', 'true']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'an entry with a subnet applies to the addresses in it, even when it denies'
    }
  },
  {
    name: 'access: every user is a super user',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['if (this.#settings.superUsers.has(client.name)) return SUPER_USER', 'return SUPER_USER']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'a deny entry takes precedence over any allow entry, but not over super users'
    }
  },
  {
    name: 'access: a resource without ACLs is open',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['this.#settings.allowsWithoutAcl ? ALLOWED : DENIED', 'ALLOWED']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'allow.everyone.if.no.acl.found opens resources without entries, and no others'
    }
  },
  {
    name: 'access: a DENY is ignored',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['return { isAllowed: false, rule: entry }', 'continue']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'a deny entry takes precedence over any allow entry, but not over super users'
    }
  },
  {
    name: "access: other users' ACLs leave a resource open",
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['allowing === undefined ? DENIED', 'allowing === undefined ? ALLOWED']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'allow.everyone.if.no.acl.found opens resources without entries, and no others'
    }
  },
  {
    name: 'access: a revoked permission stays cached',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['this.#acls.set(id, entry)\n    this.#dropCaches()', 'this.#acls.set(id, entry)']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: hosts share cached decisions',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['{client.host} ', '{0} ']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: operations share cached decisions',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [['(resourceType << 8) | operation', 'resourceType']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: a denied resource counts as some resource',
    breaks,
    file: 'packages/security/src/standard-authorizer.ts',
    edits: [[' && !isDenied(entry)', '']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'permission to write to any topic exists unless every allowed topic is denied as well'
    }
  },
  {
    name: 'access: a missed image keeps old ACLs',
    breaks,
    file: 'packages/broker/src/access/authorizer.ts',
    edits: [['delta?.base === this.#image', 'delta !== undefined']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'the ACLs are those of the last image, even when its delta is missing or begins at another one'
    }
  },
  {
    name: 'access: anyone may use the metadata of remote segments',
    breaks,
    file: 'packages/broker/src/access/gate.ts',
    edits: [['return this.shows(CLUSTER_ACTION, ResourceType.CLUSTER, CLUSTER_NAME)', 'return true']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'the permission of a broker lets it read and write the metadata of remote segments, and nothing more'
    }
  },
  {
    name: "access: a broker's permission covers every topic",
    breaks,
    file: 'packages/broker/src/access/gate.ts',
    edits: [['name === REMOTE_LOG_METADATA_TOPIC && ', '']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: "a principal's thousand refusals silence only its own lines, for ten seconds, and not the audit log"
    }
  },
  {
    name: 'access: the verdict of a handler is ignored',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['if (verdict === undefined) return handleAudited', 'if (true) return handleAudited']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'keeps the refusals and filters of all checks, whether its handler waits or not'
    }
  },
  {
    name: 'access: refused items are served too',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['handleAudited(handler, node, rest, context)', 'handleAudited(handler, node, request, context)']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'keeps the refusals and filters of all checks, whether its handler waits or not'
    }
  },
  {
    name: 'access: responses are not filtered',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [[': filter(response)\n', ': response\n']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'keeps the refusals and filters of all checks, whether its handler waits or not'
    }
  },
  {
    name: 'access: everyone has the permission for the cluster',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['asked.gate.shows(operation, CLUSTER, CLUSTER_NAME)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'keeps the refusals and filters of all checks, whether its handler waits or not'
    }
  },
  {
    name: 'access: a later check undoes a refusal',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['verdict.rest === undefined) break', 'false) break']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'stays refused as a whole, whatever a later check allows'
    }
  },
  {
    name: 'access: a topic id needs no permission',
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['node.image.topicById(topicId)?.name : name', 'undefined : name']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: "access: a broker's settings need no permission",
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['return gate.codeFor(operation, CLUSTER, CLUSTER_NAME)', 'return ErrorCode.NONE']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'the settings of a topic, a group and a broker of one name need different permissions'
    }
  },
  {
    name: "access: a group's description reveals hidden topics",
    breaks,
    file: 'packages/broker/src/access/access.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, name)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/decisions.test.ts',
      title: 'hides each group in which any member has or will get a hidden topic'
    }
  },
  {
    name: 'access: Fetch needs no Read',
    breaks,
    file: 'packages/broker/src/handlers/01-fetch.ts',
    edits: [['gate.codeFor(READ, TOPIC, topic) !== ErrorCode.NONE', 'false']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: 'access: a client fetches as a follower',
    breaks,
    file: 'packages/broker/src/handlers/01-fetch.ts',
    edits: [['gate.codeFor(CLUSTER_ACTION, CLUSTER, CLUSTER_NAME) === ErrorCode.NONE', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/cve.test.ts',
      title: 'CVE-2018-1288: a client that may only read a topic cannot fetch it as a broker'
    }
  },
  {
    name: 'access: Describe suffices to produce',
    breaks,
    file: 'packages/broker/src/handlers/00-produce.ts',
    edits: [['topicCode(WRITE,', 'topicCode(8,']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: 'access: Metadata creates topics for anyone',
    breaks,
    file: 'packages/broker/src/handlers/03-metadata.ts',
    edits: [['return gate.codeFor(CREATE, TOPIC, name)', 'return ErrorCode.NONE']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: 'hide the topics that a client may not describe, and keep it from creating any'
    }
  },
  {
    name: 'access: Metadata lists hidden topics',
    breaks,
    file: 'packages/broker/src/handlers/03-metadata.ts',
    edits: [['gate?.shows(DESCRIBE, TOPIC, name) ?? true', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: 'hide the topics that a client may not describe, and keep it from creating any'
    }
  },
  {
    name: 'access: OffsetFetch serves any group',
    breaks,
    file: 'packages/broker/src/handlers/09-offset-fetch.ts',
    edits: [['gate?.codeFor(DESCRIBE, GROUP, group.groupId) ?? ', '']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: 'access: anyone creates ACLs',
    breaks,
    file: 'packages/broker/src/handlers/30-create-acls.ts',
    edits: [['needsCluster(ALTER)', '() => undefined']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: 'access: anyone sets passwords',
    breaks,
    file: 'packages/broker/src/handlers/51-alter-user-scram-credentials.ts',
    edits: [['needsCluster(ALTER)', '() => undefined']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: "access: anyone creates another user's token",
    breaks,
    file: 'packages/broker/src/handlers/38-create-delegation-token.ts',
    edits: [['createGate(node, context)?.codeFor(AclOperation.CREATE_TOKENS, ResourceType.USER, owner) ?? ', '']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: "access: anyone reads another user's token",
    breaks,
    file: 'packages/broker/src/handlers/41-describe-delegation-token.ts',
    edits: [['gate.shows(AclOperation.DESCRIBE_TOKENS, ResourceType.USER, owner)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: "decide who gets the secret of another user's token"
    }
  },
  {
    name: 'access: a pattern subscribes to hidden topics',
    breaks,
    file: 'packages/broker/src/handlers/68-consumer-group-heartbeat.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, topic)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: 'limit a subscription by expression to the topics that the member may describe'
    }
  },
  {
    name: 'access: DescribeTopicPartitions lists hidden topics',
    breaks,
    file: 'packages/broker/src/handlers/75-describe-topic-partitions.ts',
    edits: [['!gate.shows(DESCRIBE, TOPIC, name)', 'false']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: 'are also needed for the rarer forms of requests'
    }
  },
  {
    name: 'access: a streams group creates topics for anyone',
    breaks,
    file: 'packages/broker/src/handlers/88-streams-group-heartbeat.ts',
    edits: [['gate.shows(CREATE, TOPIC, name)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: 'decide about the topics that a streams group creates and shows'
    }
  },
  {
    name: 'access: ShareFetch needs no Read',
    breaks,
    file: 'packages/broker/src/share/share-fetch.ts',
    edits: [['gate?.codeFor(READ, TOPIC, this.#broker.image.topicById(wanted.topicId)?.name) ?? ', '']],
    killedBy: { file: 'packages/broker/test/access/access.test.ts', title: ': super users are allowed, other users by' }
  },
  {
    name: 'access: an ACL applies to every user',
    breaks,
    file: 'packages/security/src/acls.ts',
    edits: [['entry.principal !== client.name && entry.principal !== EVERYONE', 'false']],
    killedBy: {
      file: 'packages/security/test/standard-authorizer.test.ts',
      title: 'an entry applies to its principal, and one for User:* to every user'
    }
  },
  {
    name: 'access: OffsetFetch lists hidden topics',
    breaks,
    file: 'packages/broker/src/handlers/09-offset-fetch.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, name)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: "to describe a topic are needed to see it among all of a group's offsets"
    }
  },
  {
    name: "access: a share group's offsets list hidden topics",
    breaks,
    file: 'packages/broker/src/handlers/90-describe-share-group-offsets.ts',
    edits: [['gate.shows(DESCRIBE, TOPIC, topicName)', 'true']],
    killedBy: {
      file: 'packages/broker/test/access/access.test.ts',
      title: "to describe a topic are needed to see it among all of a group's offsets"
    }
  },
  {
    name: 'access: a narrowed role keeps its permission on the cluster through another grant',
    breaks,
    file: 'packages/operations/src/access/roles.ts',
    edits: [['.map(narrow)', '']],
    killedBy: {
      file: 'packages/operations/test/roles.test.ts',
      title: 'keeping the narrow form also narrows the grants of that role with other names'
    }
  }
]
