// The status of the enabled flows in a properties file of MirrorMaker.
import { OdradekError } from '@odradek/base'
import { ConfigError } from '@odradek/connect'
import { type FlowStatus, parseRoutes, statusOfFlow } from '@odradek/mirror'
import { createConfigResolver, readSettings } from '@odradek/server/connect/worker-command'
import { createNodeWorld } from '@odradek/world/node'

export async function statusOfFlows(file: string): Promise<FlowStatus[]> {
  try {
    const properties = readSettings(file)
    const resolve = createConfigResolver(properties)
    const world = createNodeWorld({ logLevel: 'OFF' })
    const routes = parseRoutes(properties).filter(({ isEnabled }) => isEnabled)
    return await Promise.all(routes.map(({ source, settings }) => statusOfFlow(world, resolve(settings), source)))
  } catch (error) {
    throw error instanceof ConfigError ? new OdradekError('USAGE', error.message) : error
  }
}
