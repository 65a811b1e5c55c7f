// The child process in which a third-party connector generates its task configs (see launcher.ts).
import { once } from 'node:events'
import type { Connector } from '@odradek/connect'
import { importPlugins } from '../import-plugins.ts'
import type { TaskConfigsRequest, TaskConfigsResponse } from './channel.ts'
import { startWatchdog } from './watchdog.ts'

const respond = (response: TaskConfigsResponse): unknown => process.send?.(response)

process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
const [{ entry, name, settings, maxTasks, ...limits }] = (await once(process, 'message')) as [TaskConfigsRequest]
startWatchdog(limits)
try {
  const connector = (await importPlugins(entry)).find((plugin) => plugin.name === name) as Connector
  respond({ odradek: 'tasks', tasks: (await connector.tasks?.(settings, maxTasks)) ?? [settings] })
} catch (error) {
  respond({ odradek: 'error', trace: String((error as Error | undefined)?.stack ?? error) })
}
