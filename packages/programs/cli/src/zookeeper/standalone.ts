// Lets a Kafka 3 server.properties work with the Kafka 4 quickstart. `kafka-storage format --standalone` makes its
// broker a single KRaft node, and leaves a marker file in the log directory so that later startups ignore ZooKeeper.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { OdradekError } from '@odradek/base'
import { type ConfigTexts, loadBrokerConfig } from '@odradek/config'
import { nodeDisk } from '@odradek/world/node'

const MARKER = '.kraft_standalone'
const CONTROLLER = 'CONTROLLER'

export function namesZooKeeper(given: ConfigTexts): boolean {
  return given.has('zookeeper.connect') && !given.get('process.roles')?.trim()
}

export function isFormattedStandalone(given: ConfigTexts): boolean {
  const directories =
    given.get('metadata.log.dir') ?? given.get('log.dirs') ?? given.get('log.dir') ?? '/tmp/kafka-logs'
  return existsSync(join(directories.split(',')[0].trim(), MARKER))
}

export function markStandalone(metadataLogDir: string): Promise<void> {
  const text = 'This node was formatted with --standalone: it ignores zookeeper.connect.\n'
  return nodeDisk.writeFileAtomic(join(metadataLogDir, MARKER), Buffer.from(text))
}

/** The settings that make the broker its own controller, on loopback at the port after that of its first listener. */
export function standaloneSettings(given: ConfigTexts): ConfigTexts {
  if (given.get('authorizer.class.name')?.trim() || given.get('controller.listener.names')?.trim())
    throw new OdradekError(
      'CONFIG_INVALID',
      'A file with zookeeper.connect becomes a single KRaft node only without authorizer.class.name and controller.listener.names: ' +
        'set process.roles and the listener of the controller, as config/kraft/server.properties does.'
    )
  const added = new Map([
    ['process.roles', 'broker'],
    ['node.id', given.get('node.id') ?? given.get('broker.id') ?? '0'],
    ['controller.listener.names', CONTROLLER],
    ['controller.quorum.bootstrap.servers', 'localhost:0']
  ])
  const listeners = given.get('listeners')?.trim() || 'PLAINTEXT://:9092'
  const protocols =
    given.get('listener.security.protocol.map')?.trim() ||
    'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL'
  added.set('listener.security.protocol.map', `${protocols},${CONTROLLER}:PLAINTEXT`)
  const { config } = loadBrokerConfig({ properties: new Map([...withoutZooKeeper(given), ...added]), env: {} })
  const [{ port }] = config.listeners
  const address = `localhost:${port === 0 ? 0 : port + 1}`
  return added
    .set('process.roles', 'broker,controller')
    .set('listeners', `${listeners},${CONTROLLER}://${address}`)
    .set('controller.quorum.bootstrap.servers', address)
}

export function withoutZooKeeper(settings: ConfigTexts): ConfigTexts {
  return new Map([...settings].filter(([name]) => !name.startsWith('zookeeper.')))
}
