// Creates the task configs of a connector.

import { ConnectError } from '../connect-error.ts'
import type { Connector } from '../connector.ts'
import { commonSetting } from '../definitions.ts'
import { createSecretMasker } from '../herder/secrets.ts'
import { FORMATS_SETTING, type Settings } from '../settings.ts'

/** Each task has separate clients, so a mistyped `tasks.max` could exhaust the memory of all workers. */
const TASKS_MAX = 1000

export class TooManyTasksError extends ConnectError {
  override readonly name = 'TooManyTasksException'
}

/**
 * Calls the connector with resolved secrets. The result contains the secret references again, and omits settings that
 * `resolve` added. It includes `task.class`, which Java workers require. Throws if there are more tasks than
 * `tasks.max` allows.
 */
export async function taskConfigs(
  connector: Connector,
  settings: Settings,
  resolve: (settings: Settings) => Settings
): Promise<Settings[]> {
  const whole = resolve(settings)
  const tasksMax = Number(commonSetting(whole, 'tasks.max'))
  const tasks = (await connector.tasks?.(whole, Math.min(tasksMax, TASKS_MAX))) ?? [whole]
  if (tasks.length > tasksMax && commonSetting(whole, 'tasks.max.enforce').toLowerCase() !== 'false')
    throw new TooManyTasksError(
      `The connector ${settings.name} has generated ${tasks.length} tasks, which is greater than ${tasksMax}, its tasks.max`
    )

  // The configs are stored, so resolved secrets become their references again.
  const isAdded = (name: string, value: string): boolean => settings[name] === undefined && whole[name] === value
  const conceal = createSecretMasker(settings, resolve)
  const shown = (name: string, value: string): string =>
    whole[name] === value ? settings[name] : conceal(String(value))
  const shared = Object.entries(settings).filter(([name]) => ['topics', 'topics.regex', FORMATS_SETTING].includes(name))
  return tasks.map((task) => ({
    ...Object.fromEntries(
      Object.entries(task).flatMap(([name, value]) =>
        value === undefined || isAdded(name, value) ? [] : [[name, shown(name, value)]]
      )
    ),
    ...Object.fromEntries(shared),
    'task.class': connector.name.replace(/Connector$/, 'Task')
  }))
}
