// The commands of the plug-ins, each loaded when it is used. The rest of the product reaches `packages/plugins` only
// through this file and connectors.ts. A plug-in never imports a program, so each command declares an interface for
// what it needs from the program that runs it.

export type { Connection } from '@odradek/iceberg/table'

/** The subcommands of `odradek`. */
export const pluginSubcommands = {
  table: {
    about: 'write a topic to an Iceberg table in a directory or in S3',
    load: () => import('@odradek/iceberg/table')
  },
  resnapshot: {
    about: 'take a new snapshot of a table that a PostgreSQL source captures',
    load: () => import('@odradek/connect-postgres/resnapshot')
  },
  migrate: {
    about: 'migrate a Kafka 2 or 3 cluster from ZooKeeper to KRaft',
    load: () => import('@odradek/zookeeper/migrate')
  }
}

export const loadZooKeeperServerStart = () => import('@odradek/zookeeper/server-start')
export const loadZooKeeperServerStop = () => import('@odradek/zookeeper/server-stop')
export const loadZooKeeperShell = () => import('@odradek/zookeeper/shell')

/** For `zookeeper.connect` in a server.properties, and `--zookeeper` in the `kafka-*` commands. */
export const loadZooKeeperBrokers = () => import('@odradek/zookeeper/brokers')
