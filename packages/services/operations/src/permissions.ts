// The permission that a route of the console or the HTTP service declares, and the checks with which an action of
// several steps is refused before its first one. The broker makes every decision: no ACL is evaluated here.
import { type Admin, KafkaError } from '@odradek/client'
import { listDeniedTopics, permissionDenied } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { Task, TaskClients } from './tasks/task.ts'

type Operation =
  'Describe' | 'Read' | 'Write' | 'Create' | 'Delete' | 'Alter' | 'DescribeConfigs' | 'AlterConfigs' | 'ClusterAction'
type Resource = 'topic' | 'group' | 'transactional id' | 'cluster'

export type RoutePermission =
  /** The route acts with the caller's credentials, so this authority refuses it without the permission. */
  | `${'broker' | 'registry'}: ${Operation} ${Resource}`
  /** The route acts with the caller's credentials, and shows only what this authority lets the caller see. */
  | `${'broker' | 'registry'}: filtered`
  /** The route uses only state that the service keeps for this caller. */
  | 'own session'
  /** The route is passed to a Connect worker, which has no ACLs. A console with a login has no worker. */
  | 'connect worker'
  /** Every caller that may use the service gets the same response. */
  | 'none'

export async function requireGroupPermission(
  admin: Admin,
  operation: 'READ' | 'DELETE',
  groupIds: readonly string[],
  type = 'consumer'
): Promise<void> {
  const options = { includeAuthorizedOperations: true }
  const { values, errors } = await (type === 'share'
    ? admin.describeShareGroups(groupIds, options)
    : type === 'streams'
      ? admin.describeStreamsGroups(groupIds, options)
      : admin.describeConsumerGroups(groupIds, options)
  ).outcomes()

  for (const groupId of groupIds) {
    const isHidden = errors.get(groupId)?.errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED
    if (isHidden || values.get(groupId)?.authorizedOperations?.includes(operation) === false)
      throw permissionDenied(operation, 'group', groupId)
  }
}

/**
 * Rejects if the user may delete only some of the topics. Delete on the cluster also allows deleting a topic, but
 * brokers do not report it, so they decide for a user who may alter the cluster, or who has Delete on none of the topics.
 */
export async function requireDeletableTopics(admin: Admin, topics: readonly string[]): Promise<void> {
  const denied = await listDeniedTopics(admin, 'DELETE', topics)
  if (denied.length === 0 || denied.length === topics.length || (await mayAlterCluster(admin))) return
  throw permissionDenied('DELETE', 'topic', denied[0])
}

/** A task changes settings, such as throttles and cordons, before the broker could refuse its first move. */
export async function requireTaskPermission({ admin }: TaskClients, { moves }: Task): Promise<void> {
  if (moves.length === 0 || (await mayAlterCluster(admin))) return
  throw new KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, {
    message: 'Nothing was changed: the user needs the Alter permission on the cluster to move replicas'
  })
}

async function mayAlterCluster(admin: Admin): Promise<boolean> {
  const { authorizedOperations } = await admin.describeCluster({ includeAuthorizedOperations: true })
  return authorizedOperations?.includes('ALTER') !== false
}
