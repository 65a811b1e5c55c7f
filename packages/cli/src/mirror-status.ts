// The status and the cut-over check of the enabled flows in a properties file of MirrorMaker.
import { OdradekError } from '@odradek/base'
import { ConfigError, type Settings } from '@odradek/connect'
import {
  type CutoverOptions,
  type CutoverReport,
  checkCutover,
  type FlowStatus,
  parseRoutes,
  statusOfFlow
} from '@odradek/mirror'
import { createConfigResolver, readSettings } from '@odradek/server/connect/worker-command'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

export function statusOfFlows(file: string): Promise<FlowStatus[]> {
  return inspectFlows(file, statusOfFlow)
}

export function checkFlows(file: string, options: CutoverOptions): Promise<CutoverReport[]> {
  return inspectFlows(file, (world, settings, source) => checkCutover(world, settings, { ...options, source }))
}

async function inspectFlows<T>(
  file: string,
  inspect: (world: World, settings: Settings, source: string) => Promise<T>
): Promise<T[]> {
  try {
    const properties = readSettings(file)
    const resolve = createConfigResolver(properties)
    const world = createNodeWorld({ logLevel: 'OFF' })
    const routes = parseRoutes(properties).filter(({ isEnabled }) => isEnabled)
    return await Promise.all(routes.map(({ source, settings }) => inspect(world, resolve(settings), source)))
  } catch (error) {
    throw error instanceof ConfigError ? new OdradekError('USAGE', error.message) : error
  }
}
