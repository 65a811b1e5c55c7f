// Decides whether the client of one request may perform an operation on a resource. A node without an authorizer has no
// gate and allows everything.
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { AclOperation, ErrorCode, ResourceType } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import type { RequestContext } from '../request/request-context.ts'
import type { Gate } from '../request/verdict.ts'
import type { Authorizer } from './authorizer.ts'

export type { Gate }

export interface Authorizing {
  readonly authorizer: Authorizer | undefined
}

const {
  READ,
  WRITE,
  CREATE,
  DELETE,
  ALTER,
  DESCRIBE,
  CLUSTER_ACTION,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  IDEMPOTENT_WRITE
} = AclOperation

/** The operations that the describing APIs report. */
const operationsByResource = {
  [ResourceType.TOPIC]: [READ, WRITE, CREATE, DESCRIBE, DELETE, ALTER, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [ResourceType.GROUP]: [READ, DESCRIBE, DELETE, DESCRIBE_CONFIGS, ALTER_CONFIGS],
  [ResourceType.CLUSTER]: [CREATE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE, ALTER, DESCRIBE]
} as const

const codes: Readonly<Record<number, number>> = {
  [ResourceType.TOPIC]: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  [ResourceType.GROUP]: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  [ResourceType.CLUSTER]: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  [ResourceType.TRANSACTIONAL_ID]: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  [ResourceType.DELEGATION_TOKEN]: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  [ResourceType.USER]: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
}

export class AuthorizerGate implements Gate {
  readonly #authorizer: Authorizer
  readonly #context: RequestContext

  constructor(authorizer: Authorizer, context: RequestContext) {
    this.#authorizer = authorizer
    this.#context = context
  }

  /**
   * Returns NONE, or the error code for a denial, which is logged. A null or undefined resource name is never denied.
   */
  codeFor(operation: number, type: number, name: string | null | undefined): number {
    if (name === null || name === undefined) return ErrorCode.NONE
    if (name === REMOTE_LOG_METADATA_TOPIC && this.#isBrokersAccess(operation, type)) return ErrorCode.NONE
    return this.#authorizer.allows(this.#context, { operation, type, name, isWanted: true })
      ? ErrorCode.NONE
      : codes[type]
  }

  /**
   * The ClusterAction permission, which brokers have for replication, also lets them read and write remote log
   * metadata.
   */
  #isBrokersAccess(operation: number, type: number): boolean {
    if (type !== ResourceType.TOPIC || (operation !== READ && operation !== WRITE && operation !== DESCRIBE))
      return false
    return this.shows(CLUSTER_ACTION, ResourceType.CLUSTER, CLUSTER_NAME)
  }

  /** Checks a resource that the client did not explicitly request. The caller silently omits a denied resource. */
  shows(operation: number, type: number, name: string | null | undefined): boolean {
    return (
      typeof name === 'string' && this.#authorizer.allows(this.#context, { operation, type, name, isWanted: false })
    )
  }

  /** Returns whether there may be a resource of the type for which the client is allowed the operation. */
  allowsSome(operation: number, type: number): boolean {
    return this.#authorizer.allowsSome(this.#context, operation, type)
  }
}

export function createGate({ authorizer }: Authorizing, context: RequestContext): Gate | undefined {
  return authorizer === undefined ? undefined : new AuthorizerGate(authorizer, context)
}

/** True if the sender may act as a cluster node. Used for requests that anyone may send, even before authentication. */
export function isClusterMember(node: Authorizing, context: RequestContext): boolean {
  return (
    !context.isLoggingIn &&
    (createGate(node, context)?.shows(CLUSTER_ACTION, ResourceType.CLUSTER, CLUSTER_NAME) ?? true)
  )
}

/** The value of the field when the request did not ask for the operations. */
export const OPERATIONS_NOT_ASKED = -2147483648

/** The allowed operations of the client on a resource, as a bit field by operation code. */
export function authorizedOperations(
  node: Authorizing,
  context: RequestContext,
  type: keyof typeof operationsByResource,
  name: string
): number {
  const gate = createGate(node, context)
  let bits = 0
  for (const operation of operationsByResource[type]) {
    if (gate === undefined || gate.shows(operation, type, name)) bits |= 1 << operation
  }
  return bits
}

/** A client that may not describe the cluster gets no operations. */
export function authorizedClusterOperations(node: Authorizing, context: RequestContext): number {
  const gate = createGate(node, context)
  if (gate !== undefined && gate.codeFor(DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME) !== ErrorCode.NONE) return 0
  return authorizedOperations(node, context, ResourceType.CLUSTER, CLUSTER_NAME)
}
