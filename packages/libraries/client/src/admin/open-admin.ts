// An admin client without producers, consumers and telemetry, for short-lived programs.
import { type AdminSettings, adminConfigDefinitions } from '@odradek/config'
import type { Logger, World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { AdminOptions } from '../kafka.ts'
import { Cluster } from '../network/cluster.ts'
import { type ClusterIdentity, clusterOptions } from '../network/cluster-options.ts'
import { resolveOptions } from '../options.ts'
import { Admin } from './admin.ts'

/** The caller closes the admin client. Throws INVALID_CONFIG for unknown, invalid or conflicting settings. */
export function openAdmin(options: AdminOptions, logger: Logger, world?: World): Admin {
  return new Admin(openCluster(options, logger, world))
}

/** The connections of an admin client, for requests that it has no method for. The caller closes them. */
export function openCluster(
  { sasl, ...options }: AdminOptions & Pick<ClusterIdentity, 'sasl'>,
  logger: Logger,
  otherWorld?: World
): Cluster {
  const { settings, given } = resolveOptions<AdminSettings>('admin client', adminConfigDefinitions, options)
  const world = otherWorld ? { ...otherWorld, logger } : createNodeWorld({ logger, onHalt: () => {} })
  return new Cluster(clusterOptions(world, settings, { given, sasl, kind: 'admin-client', clientId: 'adminclient-1' }))
}
