// odradek migrate zookeeper: converts a stopped Kafka 2 or 3 cluster from ZooKeeper to KRaft, in its existing log
// directories.
import { resolve } from 'node:path'
import { type CommandArguments, type CommandHost, type CommandSpec, usageError } from '@odradek/base'
import { type BrokerConfig, loadBrokerConfig, settingsFromEnvironment } from '@odradek/config'
import { createNodeProviderSources, createNodeWorld } from '@odradek/world/node'
import { ZooKeeperClient } from '../client.ts'
import {
  configOfDirectories,
  migrateDirectories,
  planMigration,
  readOldCluster,
  undoMigration
} from '../migration/index.ts'

export const spec: CommandSpec = {
  usage: 'migrate zookeeper --connect HOST:PORT[/PATH] (--config FILE | --log-dirs DIRS) [options]',
  about:
    'Converts the log directories of a stopped Kafka 2 or 3 broker from ZooKeeper to KRaft, for use with Odradek or Apache Kafka 4.\n' +
    'Without --execute or --undo, it only prints the migration plan. Run it for each node of the cluster.',
  options: {
    connect: { value: 'HOST:PORT', help: 'zookeeper.connect of the old cluster' },
    config: { value: 'FILE', help: 'the server.properties of the new node, with node.id and process.roles' },
    'log-dirs': { value: 'DIRS', help: 'log.dirs of the old broker; overrides those of the file' },
    'release-version': {
      value: 'RELEASE',
      help: 'the Kafka release version that the new cluster starts with (default: the latest)'
    },
    execute: { help: 'perform the migration' },
    undo: { help: 'immediately roll back the migration; only possible if the new cluster has never started' }
  },
  least: 1,
  most: 1
}

interface MigrateHost extends CommandHost {
  readProperties(file: string): Map<string, string>
}

export async function run(read: CommandArguments, io: MigrateHost): Promise<number> {
  if (read.rest[0] !== 'zookeeper') throw usageError(`usage: odradek ${spec.usage}`)
  const file = read.text('config')
  const logDirs = read.text('log-dirs')
  const world = createNodeWorld({ logLevel: 'OFF' })
  let config: BrokerConfig
  if (file !== undefined) config = configOfFile(file, logDirs, io)
  else if (logDirs !== undefined) config = await configOfDirectories(world, logDirs)
  else
    throw usageError(
      "Specify the new node's server.properties with --config, or the old broker's log directories with --log-dirs"
    )
  if (read.has('undo')) {
    for (const directory of await undoMigration(world, config))
      io.out(`${directory} belongs to the old cluster again\n`)
    return 0
  }
  const servers = read.text('connect')
  if (servers === undefined)
    throw usageError('--connect is missing: set it to the zookeeper.connect value of the old cluster')
  await using client = await ZooKeeperClient.connect({ world, servers })
  const options = {
    world,
    config,
    cluster: await readOldCluster(client),
    releaseVersion: read.text('release-version')
  }
  const plan = await planMigration(options)
  io.out(`Carried over:\n${plan.summary.map((line) => `  ${line}\n`).join('')}`)
  if (plan.leftOut.length > 0) io.out(`Not carried over:\n${plan.leftOut.map((line) => `  ${line}\n`).join('')}`)
  if (!read.has('execute')) {
    io.out('Nothing is changed yet. Add --execute to perform the migration.\n')
    return 0
  }
  await migrateDirectories(options, plan)
  const needed = `process.roles, node.id=${config.nodeId}, log.dirs=${config.logDirs.join(',')} and controller.quorum.voters`
  io.out(`Done: start the node with ${file ?? `a server.properties that sets ${needed}`}.\n`)
  return 0
}

function configOfFile(file: string, logDirs: string | undefined, io: MigrateHost): BrokerConfig {
  const properties = io.readProperties(resolve(io.cwd, file))
  if (
    properties.has('zookeeper.connect') &&
    !new Map([...properties, ...settingsFromEnvironment(io.env)]).has('process.roles')
  )
    throw usageError(
      `${file} is the file of the old broker: pass the new node's file, which sets process.roles, to --config, or use --log-dirs alone`
    )
  const overrides = new Map(logDirs === undefined ? [] : [['log.dirs', logDirs]])
  return loadBrokerConfig({ properties, overrides, env: io.env, providers: createNodeProviderSources() }).config
}
