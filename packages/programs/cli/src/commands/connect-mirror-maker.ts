// connect-mirror-maker mm2.properties [--clusters a b]: MirrorMaker 2 with an unchanged properties file.
import { ConfigError, type Settings } from '@odradek/connect'
import { listWarnings, MirrorMaker, parseRoutes } from '@odradek/mirror'
import { openMetricsListener } from '@odradek/server/connect/metrics-listener'
import { aborted, createConfigResolver, readSettings, untilStopped } from '@odradek/server/connect/worker-command'
import { createNodeWorld } from '@odradek/world/node'
import { KAFKA_VERSION, processIo, type ToolIo } from '../tool/tool.ts'

const usage = `usage: connect-mirror-maker [-h] [--clusters CLUSTER [CLUSTER ...]]
                            mm2.properties
`
const help = `${usage}
Copies topics and committed offsets between clusters.

positional arguments:
  mm2.properties         The clusters and the flows between them.

optional arguments:
  -h, --help             Print this help.
  --clusters CLUSTER [CLUSTER ...]
                         Run only the flows into these clusters.
`
/** The exit code of Apache Kafka's command after it has printed its usage. */
const HELP_EXIT_CODE = 255
const LOGGER = 'org.apache.kafka.connect.mirror.MirrorMaker'

/** Only this setting is resolved, because the secrets of flows that run elsewhere may be missing here. */
function listenerSetting({ 'odradek.metrics.listener': listener = '' }: Settings): Settings {
  return { 'odradek.metrics.listener': listener }
}

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  if (argv.includes('--help') || argv.includes('-h')) {
    io.out(help)
    return HELP_EXIT_CODE
  }
  const [file, flag, ...targets] = argv
  if (
    file === undefined ||
    file.startsWith('-') ||
    (flag !== undefined && (flag !== '--clusters' || targets.length === 0))
  ) {
    io.err(usage)
    return 1
  }
  return await untilStopped(async (signal) => {
    // with --clusters this process writes only to these clusters, and other processes to the others
    const settings = readSettings(file)
    const resolve = createConfigResolver(settings)
    const routes = parseRoutes(settings).filter(({ target }) => targets.length === 0 || targets.includes(target))
    if (routes.length === 0) throw new ConfigError(`--clusters: no flow of ${file} leads to ${targets.join(', ')}`)
    const world = createNodeWorld({ onHalt: () => process.exit(1) })
    for (const warning of listWarnings(routes, settings)) world.logger.log('WARN', LOGGER, warning)
    const maker = new MirrorMaker(world, KAFKA_VERSION, routes, resolve)
    try {
      await Promise.race([maker.start(), aborted(signal)])
      if (signal.aborted) return
      await using _metrics = await openMetricsListener(world, resolve(listenerSetting(settings)), maker)
      const ways = routes.filter(({ isEnabled }) => isEnabled).map(({ source, target }) => `${source}->${target}`)
      world.logger.log('INFO', LOGGER, `MirrorMaker started: ${ways.join(', ')}`)
      const failure = await Promise.race([maker.failure(), aborted(signal)])
      if (failure !== undefined) throw failure
    } finally {
      await maker.stop()
    }
  })
}
