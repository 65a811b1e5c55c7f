// The parts of a broker that the handlers of its listeners use.
import type { GroupCoordinator } from '@odradek/coordinator'
import type { LogManager } from '@odradek/storage'
import type { ClientSecurity, MemoryBudget } from '@odradek/transport'
import type { TopicCreation } from '../cluster/topic-creation.ts'
import type { FetchSessionCache } from '../fetch/fetch-session.ts'
import type { LostMembers } from '../groups/lost-members.ts'
import type { StreamsTopics } from '../groups/streams-topics.ts'
import type { History } from '../history/history.ts'
import type { Isolation } from '../lifecycle/isolation.ts'
import type { ProducerIds } from '../produce/producer-ids.ts'
import type { RefusedBatches } from '../produce/refused-batches.ts'
import type { SchemaValidation } from '../produce/schema-validation.ts'
import type { Queues } from '../queue/queues.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Sharing } from '../share/sharing.ts'
import type { ClientTelemetry } from '../telemetry/client-telemetry.ts'
import type { Transactions } from '../transactions/transactions.ts'
import type { NodeContext } from './node-context.ts'

/** `image` is the newest metadata that this broker has applied: every partition of this broker in it can be used. */
export interface BrokerContext extends NodeContext {
  /** How brokers authenticate to each other; undefined without authentication. */
  readonly peerSecurity: ClientSecurity | undefined
  readonly replicas: ReplicaManager
  /** Undefined in a node without the broker role. */
  readonly isolation: Isolation | undefined
  readonly logs: LogManager
  readonly history: History
  readonly groups: GroupCoordinator
  readonly transactions: Transactions
  readonly sharing: Sharing
  readonly queues: Queues
  readonly fetchSessions: FetchSessionCache
  readonly producerIds: ProducerIds
  readonly refusedBatches: RefusedBatches
  readonly schemaValidation: SchemaValidation
  readonly topicCreation: TopicCreation
  /** Receives the metrics of clients for /metrics; undefined when /metrics is off. */
  readonly telemetry: ClientTelemetry | undefined
  readonly streamsTopics: StreamsTopics
  readonly lostMembers: LostMembers
  /**
   * The node that clients see as the controller. As in every KRaft cluster it is any broker, which forwards requests.
   */
  controllerId(): number
  /** Bytes of responses that clients have not read yet, including those that are being read from files. */
  readonly responseMemory: MemoryBudget
  /** fetch.max.bytes, or less while memory for responses is short. */
  fetchBytesMax(client: { readonly owner: string }): number
}
