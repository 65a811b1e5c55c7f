// The parts of a node that the handlers of both kinds of listeners use; handlers of a controller use nothing else. Each
// role has its own context. No state is module-level, so that several nodes can run in one process.

import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage, MetadataNode, SupportedRange } from '@odradek/metadata'
import type { HoldReason } from '@odradek/protocol'
import type { MemoryBudget } from '@odradek/transport'
import type { World } from '@odradek/world'
import type { AuditLog } from '../access/audit-log.ts'
import type { Authorizer } from '../access/authorizer.ts'
import type { Authentication } from '../authentication/authentication.ts'
import type { LoggerLevels } from '../cluster/broker-loggers.ts'
import type { ForwardingNode } from '../cluster/forwarded.ts'
import type { History } from '../history/history.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import type { StoreStatus, TieredStatus } from '../remote/remote-metrics.ts'
import type { Partition } from '../replica/partition.ts'
import type { RequestContext } from '../request/handler.ts'

export interface NodeContext extends ForwardingNode {
  readonly world: World
  readonly config: BrokerConfig
  readonly nodeId: number
  /** True when the request arrived on a controller listener. */
  readonly isController?: boolean
  readonly clusterId: string
  readonly metadata: MetadataNode
  /** The newest metadata that is in force for this role of the node. */
  readonly image: MetadataImage
  readonly supportedFeatures: ReadonlyMap<string, SupportedRange>
  /** Undefined without authorizer.class.name: clients may do everything. */
  readonly authorizer: Authorizer | undefined
  /** Undefined without odradek.audit.log. */
  readonly audit: AuditLog | undefined
  readonly authentication: Authentication
  readonly quotas: ClientQuotas
  /** Undefined on a controller listener. */
  readonly history?: History
  /** Undefined on a controller listener. */
  readonly replicas?: { partitions(): Iterable<Partition> }
  /** Undefined on a controller listener. */
  readonly responseMemory?: MemoryBudget
  /** Undefined on a controller listener, and without a remote store. */
  readonly remote?: { status(): TieredStatus[]; storeStatus(): StoreStatus } | undefined
  /** Undefined on a controller listener. */
  readonly queues?: { findHoldReason(topic: string): HoldReason | undefined }
  /** Undefined when the levels of the logger cannot be changed. */
  readonly loggers: LoggerLevels | undefined
  /** The address of this node for clients of the listener. */
  ownEndpoint(context: RequestContext): { host: string; port: number } | undefined
}
