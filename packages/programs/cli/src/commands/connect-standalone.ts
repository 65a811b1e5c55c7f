// connect-standalone worker.properties [connector.properties…]: one worker of Kafka Connect, with unchanged properties
// files.
import { fileText, propertiesText } from '@odradek/base'
import { Kafka } from '@odradek/client'
import {
  createRestHandler,
  FileBacking,
  OffsetStore,
  oneOf,
  required,
  type Settings,
  StandaloneHerder
} from '@odradek/connect'
import { openMetricsListener } from '@odradek/server/connect/metrics-listener'
import {
  aborted,
  clientSettings,
  parseSettingsFile,
  readSettings,
  readWith,
  untilStopped
} from '@odradek/server/connect/worker-command'
import { setUpWorker } from '@odradek/server/connect/worker-setup'

const usage = 'USAGE: connect-standalone worker.properties [connector1.properties connector2.json ...]'
const LOGGER = 'org.apache.kafka.connect.cli.ConnectStandalone'

interface ConnectorFile {
  readonly settings: Settings
  readonly target?: 'PAUSED' | 'STOPPED' | undefined
}

export async function main(argv: readonly string[]): Promise<number> {
  const [workerFile, ...connectorFiles] = argv
  if (workerFile === undefined || workerFile.startsWith('-')) {
    console.error(usage)
    return 1
  }
  return await untilStopped((signal) =>
    runWorker(
      readSettings(workerFile),
      connectorFiles.map((file) => readWith(file, (bytes) => connectorIn(bytes, file))),
      signal
    )
  )
}

async function runWorker(given: Settings, connectors: readonly ConnectorFile[], signal: AbortSignal): Promise<void> {
  required(given, 'offset.storage.file.filename')
  const { rest, ...options } = await setUpWorker(given, LOGGER)
  const { world, worker } = options
  await using kafka = new Kafka({ ...clientSettings(worker), world })
  const offsets = new OffsetStore(new FileBacking(world.disk, worker['offset.storage.file.filename']))
  const herder = new StandaloneHerder({ ...options, kafka, offsets, workerId: rest.boundId })
  try {
    await herder.start()
    await using _metrics = await openMetricsListener(world, worker, herder)
    for (const { settings, target } of connectors)
      await herder.create(settings, target ?? 'RUNNING', { isStored: true })
    rest.serve(createRestHandler(herder))
    const urls = rest.urls.map((url) => url.slice(0, -1)).join(', ')
    world.logger.log('INFO', LOGGER, `Kafka Connect started; its REST interface listens on ${urls}`)
    await aborted(signal)
  } finally {
    await rest.close()
    await herder.stop()
  }
}

/** Properties, or the JSON that the REST interface takes: the settings alone, or with name and config. */
function connectorIn(bytes: Buffer, file: string): ConnectorFile {
  const isJson = file.endsWith('.json') || propertiesText(bytes, file).trimStart().startsWith('{')
  if (!isJson) return { settings: parseSettingsFile(bytes) }
  const {
    name,
    config,
    initial_state: given,
    ...rest
  } = JSON.parse(fileText(bytes, file)) as Record<string, unknown> & { config?: object }
  const settings = config === undefined ? { name, ...rest } : { name, ...config }
  const texts = Object.fromEntries(
    Object.entries(settings).flatMap(([key, value]) =>
      value === undefined || value === null ? [] : [[key, String(value)]]
    )
  )
  const state = oneOf({ initial_state: String(given ?? 'RUNNING').toUpperCase() }, 'initial_state', [
    'RUNNING',
    'PAUSED',
    'STOPPED'
  ])
  return { settings: texts, target: state === 'RUNNING' ? undefined : state }
}
