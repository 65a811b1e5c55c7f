// Membership in groups that distribute work other than partitions, as Kafka Connect's workers do.
import { type AdminSettings, adminConfigDefinitions } from '@odradek/config'
import type { World } from '@odradek/world'
import type { AdminOptions } from '../kafka.ts'
import { Cluster } from '../network/cluster.ts'
import { clusterOptions } from '../network/cluster-options.ts'
import { resolveOptions } from '../options.ts'
import { GroupMember, type GroupMemberOptions } from './group-member.ts'

/** The caller closes the member. Throws INVALID_CONFIG for unknown, invalid or conflicting settings. */
export function openGroupMember(world: World, clients: AdminOptions, options: GroupMemberOptions): GroupMember {
  const { settings, given } = resolveOptions<AdminSettings>('group member', adminConfigDefinitions, clients)
  return new GroupMember(
    new Cluster(clusterOptions(world, settings, { given, kind: 'consumer', clientId: 'member-1' })),
    options
  )
}
