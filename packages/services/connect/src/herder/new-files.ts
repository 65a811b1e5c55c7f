// The file connectors read and write any file that the worker can, so callers on other machines may not choose one.
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import type { Herder } from './herder.ts'

const ALLOWED_PATHS = 'odradek.file.connectors.allowed.paths'

/**
 * Returns the settings of a REST request, or throws if they give a file connector a file that it does not have yet.
 * With allowed paths, the connectors check their files themselves.
 */
export function checkNewFile(herder: Herder, settings: Settings): Settings {
  const { isExposed, worker, plugins } = herder.options
  if (!isExposed || worker[ALLOWED_PATHS] !== undefined || !settings.file?.trim()) return settings

  const connector = plugins.find(herder.checks.resolved(settings)['connector.class'] ?? '')
  if (!connector?.name.startsWith('org.apache.kafka.connect.file.')) return settings

  // The class counts too, because a source that becomes a sink would write the file that it could only read.
  const stored = herder.names.includes(settings.name) ? herder.connectorInfo(settings.name).config : {}
  if (stored.file === settings.file && plugins.find(stored['connector.class'] ?? '') === connector) return settings

  throw new RestError(
    400,
    `file: other machines can reach this worker's REST API, so it accepts a new file only within ${ALLOWED_PATHS}. ` +
      "Set that to the file's directory in the properties of each worker, and restart the workers"
  )
}
