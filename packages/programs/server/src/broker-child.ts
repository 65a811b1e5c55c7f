// The child's side of broker-process.ts: `odradek __node` and `kafka-server-start __node`.
import { errorText, OdradekError } from '@odradek/base'
import type { BrokerServer } from '@odradek/broker'
import { createMemoryDisk, signalStop } from '@odradek/world/node'
import type { FromBroker, NodeTask, ToBroker } from './broker-process.ts'
import { planConsole, watchPlan } from './console/node-console.ts'
import { formatNewDirectories } from './format.ts'
import { writeAudit } from './registry/audit.ts'
import { makePrivateFolder, type RunServerOptions, runServer } from './run-server.ts'
import { checkProtections, saveProtections } from './saved-protections.ts'
import { dieWithParent } from './services/supervisor.ts'

const report = (message: FromBroker): void => void process.send?.(message, () => {})
/** The user may restart a killed node or local cluster immediately, and its ports and directories must be free by then. */
const crash = (): void => void process.kill(process.pid, 'SIGKILL')

export async function runNode(): Promise<number> {
  if (!process.connected)
    throw new OdradekError('USAGE', '__node is internal to odradek start, and cannot be run directly')
  const given = Promise.withResolvers<NodeTask>()
  const mayServe = Promise.withResolvers<void>()
  let server: BrokerServer | undefined
  const onMessage = (message: NodeTask | ToBroker): void => {
    if (!('type' in message)) given.resolve(message)
    else if ('brokerIds' in message) void retire(server, message)
    else if (message.type === 'serve') mayServe.resolve()
    else if (message.type === 'services') server?.authentication.listeners.reportServices(message.status)
    else if (message.type !== 'audit') signalStop()
    else if (server !== undefined) writeAudit(server, message.event)
  }
  process.once('disconnect', crash).on('message', onMessage)
  report({ type: 'loaded' })
  try {
    const task = await given.promise
    dieWithParent()
    return await runServer({
      ...serverOptions(task, mayServe.promise),
      onStarted: async (started) => {
        server = started
        if (!task.isCore && !task.isEphemeral) await saveProtections(started.config)
        report({ type: 'started', plan: planConsole(started) })
        watchPlan(started, (plan) => report({ type: 'changed', plan }))
      }
    })
  } finally {
    process.off('disconnect', crash).off('message', onMessage)
    if (process.connected) process.disconnect?.()
  }
}

function serverOptions(task: NodeTask, mayServe: Promise<void>): RunServerOptions {
  const { clusterId, properties, logLevel, isEphemeral, isCore } = task
  const supervision: RunServerOptions['supervision'] = {
    onMetricsPort: (port) => report({ type: 'metrics', port }),
    onRegistered: (clusterId, voters) => {
      report({ type: 'registered', clusterId, voters })
      return mayServe
    }
  }
  return {
    properties,
    overrides: new Map(task.overrides),
    logLevel,
    declaredTopics: task.declaredTopics,
    memoryShare: 1 / task.brokers,
    // All nodes of a local cluster stop together, so the last ones find no controller.
    ...(isCore ? { supervision } : { patienceMs: 500 }),
    disk: isEphemeral ? createMemoryDisk() : undefined,
    prepare: async (world, config) => {
      if (isCore && !isEphemeral) return
      if (!isEphemeral) {
        for (const path of config.logDirs) makePrivateFolder(path)
        await checkProtections(config, { allowsNoAcls: task.isInsecure })
      }
      await formatNewDirectories(world, config, clusterId)
    },
    console: false
  }
}

async function retire(server: BrokerServer | undefined, request: Extract<ToBroker, { brokerIds: unknown }>) {
  const steps = await import('./cores/drain.ts')
  const obstacle =
    server === undefined
      ? 'the first broker starts'
      : await steps[request.type](server, request.brokerIds).catch(errorText)
  report({ type: 'progress', obstacle })
}
