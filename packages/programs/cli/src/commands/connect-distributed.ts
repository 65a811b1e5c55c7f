// connect-distributed worker.properties: one worker of a cluster of Kafka Connect, with an unchanged properties file.
import { Kafka } from '@odradek/client'
import { createRestHandler, DistributedHerder, type Settings } from '@odradek/connect'
import { openMetricsListener } from '@odradek/server/connect/metrics-listener'
import { aborted, clientSettings, readSettings, untilStopped } from '@odradek/server/connect/worker-command'
import { setUpWorker } from '@odradek/server/connect/worker-setup'

const usage = 'USAGE: connect-distributed worker.properties'
const LOGGER = 'org.apache.kafka.connect.cli.ConnectDistributed'

export async function main(argv: readonly string[]): Promise<number> {
  const [workerFile] = argv
  if (workerFile === undefined || workerFile.startsWith('-')) {
    console.error(usage)
    return 1
  }
  return await untilStopped((signal) => runWorker(readSettings(workerFile), signal))
}

async function runWorker(given: Settings, signal: AbortSignal): Promise<void> {
  const { rest, ...options } = await setUpWorker(given, LOGGER)
  const { world, worker } = options
  const clients = clientSettings(worker)
  await using kafka = new Kafka({ ...clients, world })
  const { advertisedId, url } = rest
  let herder: DistributedHerder | undefined
  try {
    const running = new DistributedHerder({ ...options, kafka, clients, workerId: advertisedId, url })
    herder = running
    await Promise.race([running.start(), aborted(signal)])
    if (signal.aborted) return
    await using _metrics = await openMetricsListener(world, worker, running)
    rest.serve(createRestHandler(running))
    world.logger.log(
      'INFO',
      LOGGER,
      `Kafka Connect started in the group ${worker['group.id']}; other workers find it at ${url}`
    )
    const failure = await Promise.race([running.ended, aborted(signal)])
    if (failure instanceof Error) throw failure
  } finally {
    await rest.close()
    await herder?.stop()
  }
}
