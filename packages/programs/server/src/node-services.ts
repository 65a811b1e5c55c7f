// The console, the schema registry and the HTTP service of the brokers that one command runs.
import type { ServicesStatus } from '@odradek/broker'
import {
  type ConsoleAddress,
  type ConsolePlan,
  mergePlans,
  type NodeConsole,
  serveNodeConsole
} from './console/node-console.ts'
import type { Audit } from './registry/audit.ts'
import { serveNodeRegistry } from './registry/node-registry.ts'
import type { PlanFeed } from './services/plan-feed.ts'
import { StatusReporter } from './services/status.ts'

export interface NodeServices {
  readonly console: NodeConsole | undefined
  readonly registry: NodeConsole | undefined
  readonly http: NodeConsole | undefined
  /** For display: the listeners that the services of a secured node follow. */
  readonly followed: string | undefined
  /** Lets the services finish their requests. The brokers must keep running until it resolves. */
  close(): Promise<unknown>
}

/** The connection to the first broker, whose settings the services follow. */
export interface BrokerLink {
  readonly plans: PlanFeed
  report(status: ServicesStatus): void
}

/** Call after the brokers have bound their ports, so that a service's default port cannot take a broker's port. */
export async function serveNodeServices(
  plans: readonly ConsolePlan[],
  defaults: { readonly console?: ConsoleAddress; readonly registry?: ConsoleAddress },
  audit?: Audit,
  broker?: BrokerLink
): Promise<NodeServices> {
  const plan = mergePlans(plans)
  const registry = await serveNodeRegistry({ ...plan, audit }, defaults.registry)

  let reporter: StatusReporter | undefined
  let http: NodeConsole | undefined
  let shown: NodeConsole | undefined
  const close = () => {
    reporter?.close()
    // The other two services are clients of the registry, so it stops last.
    return Promise.all([shown?.close?.(), http?.close?.()]).finally(() => registry?.close?.())
  }
  try {
    const { listener } = plan.http
    if (listener !== undefined)
      http = await (await import('./rest/node-rest.ts')).serveNodeRest(plans, { listener, registry: registry?.access })
    shown = await serveNodeConsole(plan, defaults.console, registry?.access)

    const services = { CONSOLE: shown, SCHEMA_REGISTRY: registry, HTTP: http }
    reporter = broker && new StatusReporter(plan, services, broker.report)
    await reporter?.watchKeyStores()
    broker?.plans.subscribe((first) => {
      const next = mergePlans(plans.with(0, first))
      for (const service of [registry, http, shown]) service?.follow?.(next)
      reporter?.report(next)
    })
    const followed = plan.isSecured && (shown ?? registry ?? http) !== undefined ? plan.followed : undefined
    return { console: shown, registry, http, followed, close }
  } catch (error) {
    await close()
    throw error
  }
}

/** The services need the brokers to finish their requests. The brokers stop even if closing a service fails. */
export async function stopAfterServices(
  services: NodeServices | undefined,
  stopBrokers: () => Promise<unknown>
): Promise<void> {
  try {
    await services?.close()
  } finally {
    await stopBrokers()
  }
}
