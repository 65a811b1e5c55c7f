// The file connectors read and write the worker's files, so the operator can disable them or
// restrict them to certain directories.
import { lstatSync, realpathSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import { ConfigError, type Connector, list, type Settings, workerFlag } from '@odradek/connect'
import type { World } from '@odradek/world'

const ALLOWED = 'odradek.file.connectors.allowed.paths'

const isFileConnector = ({ name }: Connector): boolean => name.startsWith('org.apache.kafka.connect.file.')

export function restrictFileConnectors(
  world: World,
  worker: Settings,
  create: (world: World) => Connector[]
): Connector[] {
  const connectors = create(world)
  const others = connectors.filter((connector) => !isFileConnector(connector))
  if (!workerFlag(worker, 'odradek.file.connectors.enable')) return others
  if (worker[ALLOWED] === undefined) return connectors
  const folders = list(worker[ALLOWED]).map((folder) => {
    const real = realPath(folder)
    if (real === undefined) throw new ConfigError(`${ALLOWED}: ${folder} cannot be resolved`)
    return real.endsWith(sep) ? real : real + sep
  })
  const allowed = (path: string): string => {
    const real = realPath(path)
    if (real !== undefined && folders.some((folder) => real.startsWith(folder))) return real
    throw ConfigError.forSetting({ setting: 'file', value: path, problem: `it is outside of the worker's ${ALLOWED}` })
  }
  // A symlink can be created after validation, so the path is checked again on every open.
  const open: World['disk']['open'] = async (path, ...rest) => world.disk.open(allowed(path), ...rest)
  const disk = new Proxy(world.disk, {
    get: (target, name) => {
      const value: unknown = name === 'open' ? open : Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    }
  })
  const confine = (connector: Connector): Connector => ({
    ...connector,
    check: (settings) => {
      if (settings.file?.trim()) allowed(settings.file.trim())
      connector.check?.(settings)
    }
  })
  return [
    ...create({ ...world, disk })
      .filter(isFileConnector)
      .map(confine),
    ...others
  ]
}

/** Resolves symlinks, even if the file does not exist yet. Returns undefined for a dangling symlink. */
function realPath(path: string, missingMax = 32): string | undefined {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return realpathSync.native(path)
  } catch {
    return undefined
  }
  const name = basename(path)
  const parent = name === '..' || missingMax === 0 ? undefined : realPath(dirname(path), missingMax - 1)
  return parent === undefined ? undefined : join(parent, name)
}
