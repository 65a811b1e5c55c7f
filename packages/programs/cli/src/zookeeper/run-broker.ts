// Runs the node of a server.properties of Kafka 3, which has zookeeper.connect and no process.roles. Other nodes never
// load this file.

import { hostname } from 'node:os'
import { type BrokerConfig, type ConfigTexts, logLevelsFrom, variablesOfSettings } from '@odradek/config'
import { loadZooKeeperBrokers } from '@odradek/server/plugin-commands'
import { loadConfig, type RunServerOptions, runServer } from '@odradek/server/run-server'
import { createServerWorld } from '@odradek/server/server-world'
import { createNodeLogger } from '@odradek/world/node'

interface Sources {
  readonly properties: ConfigTexts
  readonly overrides: ConfigTexts
  /** The settings of both, and of the environment. */
  readonly given: ConfigTexts
  readonly writeLog: (lines: string) => void
  readonly prepare: RunServerOptions['prepare']
  /** Called when the node serves clients. */
  readonly announce: (node: { config: BrokerConfig }) => Promise<void>
}

export async function runBrokerOnZooKeeper(sources: Sources): Promise<number> {
  const { properties, overrides, given, writeLog, prepare, announce } = sources
  const { discoverCluster, Presence, ZooKeeperBrokerSettings } = await loadZooKeeperBrokers()
  const { root = 'INFO', levels } = logLevelsFrom(process.env)
  const world = createServerWorld({ logger: createNodeLogger({ level: root, levels, copy: writeLog }) })
  const load = (added: ConfigTexts) => loadConfig({ properties, overrides: new Map([...overrides, ...added]) }).config
  const settings = new ZooKeeperBrokerSettings({ given, load, hostName: hostname() })
  const meeting = await discoverCluster(world, settings)
  const presence = new Presence(world, settings, meeting)
  // The node would warn that it ignores the settings for ZooKeeper.
  const forNode = (texts: ConfigTexts) => [...texts].filter(([name]) => !settings.isHandled(name))
  const env = { ...process.env }
  for (const [name, variable] of variablesOfSettings(env)) {
    if (settings.isHandled(name)) delete env[variable]
  }
  try {
    return await runServer({
      properties: new Map(forNode(properties)),
      env,
      writeLog,
      prepare,
      overrides: new Map([...forNode(overrides), ...meeting.added]),
      onStarted: async ({ config, metadata, nodeId }) => {
        if (!(await presence.attach(metadata))) return
        // Scripts for Kafka 3 wait for this line.
        world.logger.log('INFO', 'kafka.server.KafkaServer', `[KafkaServer id=${nodeId}] started`)
        await announce({ config })
      }
    })
  } finally {
    await presence.close()
  }
}
