// zookeeper-server-start [-daemon] zookeeper.properties: runs a ZooKeeper service from an unchanged properties file.
import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { logLevelsFrom, systemProperties } from '@odradek/config'
import { atNextSignal, createNodeLogger, createNodeWorld, nextSignal } from '@odradek/world/node'
import { serviceSettingsFrom } from '../settings.ts'
import { ZooKeeperServer } from '../zookeeper-server.ts'

const usage = 'USAGE: zookeeper-server-start [-daemon] zookeeper.properties'
const LOGGER = 'org.apache.zookeeper.server.ZooKeeperServerMain'

/** What this command has in common with kafka-server-start. */
interface ServerHost {
  readProperties(file: string): Map<string, string>
  startDaemon(args: readonly string[], output: string): Promise<number>
  registerServer(): void
  notifyStarted(): void
}

export async function run(argv: readonly string[], host: ServerHost): Promise<number> {
  const args = argv.filter((argument) => argument !== '-daemon')
  const [file] = args
  if (args.length !== 1 || file.startsWith('-')) {
    console.error(usage)
    return 1
  }
  if (args.length < argv.length) return host.startDaemon(args, 'zookeeper.out')
  const logged = logLevelsFrom(process.env)
  const logger = createNodeLogger({ level: logged.root ?? 'INFO', levels: logged.levels })
  const properties = new Map([...javaProperties(process.env), ...host.readProperties(file)])
  for (const name of ['dataDir', 'dataLogDir']) {
    const folder = properties.get(name)?.trim()
    if (folder) properties.set(name, resolve(folder))
  }
  const stopped = nextSignal()
  host.registerServer()
  const world = createNodeWorld({ logger })
  const server = await ZooKeeperServer.start({ world, settings: serviceSettingsFrom(properties), environment })
  logger.log('INFO', LOGGER, `Serving clients on port ${server.port}, with data in ${server.settings.dataLogDir}`)
  host.notifyStarted()
  const signal = await stopped
  logger.log('INFO', LOGGER, `Terminating process due to signal ${signal}`)
  atNextSignal(() => process.exit(1))
  await server.stop()
  return 0
}

/** ZooKeeper takes some settings only from Java system properties: `-Djute.maxbuffer=4194304`. */
function javaProperties({
  KAFKA_OPTS = '',
  SERVER_JVMFLAGS = '',
  JVMFLAGS = ''
}: Readonly<Record<string, string | undefined>>): Map<string, string> {
  const flags = systemProperties(`${KAFKA_OPTS} ${SERVER_JVMFLAGS} ${JVMFLAGS}`)
  return new Map([...flags].filter(([name]) => /^(jute\.maxbuffer$|znode\.container\.|zookeeper\.)/.test(name)))
}

function environment(): (readonly [string, string])[] {
  return [
    ['host.name', hostname()],
    ['os.name', process.platform],
    ['os.arch', process.arch],
    ['user.name', process.env.USER ?? ''],
    ['user.dir', process.cwd()],
    ['node.version', process.version]
  ]
}
