// Runs the `odradek mirror` commands on the enabled flows in a properties file of MirrorMaker.
import { OdradekError } from '@odradek/base'
import { ConfigError, type Settings } from '@odradek/connect'
import {
  type CutoverOptions,
  type CutoverReport,
  checkCutover,
  type FailoverOptions,
  type FailoverReport,
  type FlowStatus,
  failOver,
  listUncopied,
  parseRoutes,
  type Route,
  statusOfFlow,
  type UncopiedReport
} from '@odradek/mirror'
import { createConfigResolver, readSettings } from '@odradek/server/connect/worker-command'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

export function statusOfFlows(file: string): Promise<FlowStatus[]> {
  return inspectFlows(file, statusOfFlow)
}

export function checkFlows(file: string, options: CutoverOptions): Promise<CutoverReport[]> {
  return inspectFlows(file, (world, settings, source, rest) =>
    checkCutover(world, settings, { ...options, source, file: { source, ...rest } })
  )
}

export function listUncopiedOfFlows(file: string): Promise<UncopiedReport[]> {
  return inspectFlows(file, listUncopied)
}

/** Fails over exactly one flow, because the other flows into that cluster may have healthy sources. */
export async function failOverFlow(
  file: string,
  { from, to, ...options }: FailoverOptions & { readonly from: string | undefined; readonly to: string | undefined }
): Promise<FailoverReport> {
  const select = (routes: Route[]): Route[] => {
    const matching = routes.filter(({ source, target }) => target === to && source === (from ?? source))
    if (matching.length === 1) return matching
    const choices = routes.map(({ source, target }) => `--from ${source} --to ${target}`)
    throw new ConfigError(`Select one enabled flow: ${choices.join(', or ')}`)
  }
  const [report] = await inspectFlows(
    file,
    (world, settings, source) => failOver(world, settings, { ...options, source }),
    select
  )
  return report
}

async function inspectFlows<T>(
  file: string,
  inspect: (
    world: World,
    settings: Settings,
    source: string,
    file: { properties: Settings; target: string }
  ) => Promise<T>,
  select = (routes: Route[]): Route[] => routes
): Promise<T[]> {
  try {
    const properties = readSettings(file)
    const resolve = createConfigResolver(properties)
    const world = createNodeWorld({ logLevel: 'OFF' })
    const routes = select(parseRoutes(properties).filter(({ isEnabled }) => isEnabled))
    return await Promise.all(
      routes.map(({ source, target, settings }) => inspect(world, resolve(settings), source, { properties, target }))
    )
  } catch (error) {
    throw error instanceof ConfigError ? new OdradekError('USAGE', error.message) : error
  }
}
