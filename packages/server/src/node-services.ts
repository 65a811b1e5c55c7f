// The console, the schema registry and the HTTP service of the brokers that one command runs.
import { type ConsoleAddress, type ConsolePlan, type NodeConsole, serveNodeConsole } from './console/node-console.ts'
import type { Audit } from './registry/audit.ts'
import { serveNodeRegistry } from './registry/node-registry.ts'

export interface NodeServices {
  readonly console: NodeConsole | undefined
  readonly registry: NodeConsole | undefined
  readonly http: NodeConsole | undefined
  /** Lets the services finish their requests. The brokers must keep running until it resolves. */
  close(): Promise<unknown>
}

/** Call after the brokers have bound their ports, so that a service's default port cannot take a broker's port. */
export async function serveNodeServices(
  plans: readonly ConsolePlan[],
  defaults: { readonly console?: ConsoleAddress; readonly registry?: ConsoleAddress },
  audit?: Audit
): Promise<NodeServices> {
  // Bootstrap from all brokers, so that the services can reach the cluster while any one broker is down.
  const [plan] = plans
  const forVisitors = plans.flatMap(({ access }) => (typeof access === 'string' ? [] : access.brokers)).join()
  const access = typeof plan.access === 'string' ? plan.access : { ...plan.access, brokers: forVisitors }
  const brokers = plans.flatMap((each) => each.registry.client?.brokers ?? []).join()
  const client = plan.registry.client && { ...plan.registry.client, brokers }
  const tokens = plan.registry.tokens?.map((listener, index) => ({
    ...listener,
    brokers: plans.flatMap((each) => each.registry.tokens?.[index]?.brokers ?? []).join()
  }))
  const registry = await serveNodeRegistry(
    { access, audit, registry: { ...plan.registry, client, tokens } },
    defaults.registry
  )

  let http: NodeConsole | undefined
  let shown: NodeConsole | undefined
  // The other two services are clients of the registry, so it stops last.
  const close = () => Promise.all([shown?.close?.(), http?.close?.()]).finally(() => registry?.close?.())
  try {
    const { listener } = plan.http
    if (listener !== undefined)
      http = await (await import('./rest/node-rest.ts')).serveNodeRest(plans, { listener, registry: registry?.access })
    shown = await serveNodeConsole({ ...plan, access }, defaults.console, registry?.access)
    return { console: shown, registry, http, close }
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
