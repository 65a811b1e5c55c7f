// Tells a broker what `odradek doctor` and the metrics need to know about its node's services.
import type { ServicesStatus } from '@odradek/broker'
import type { ExtraLogins, OpenService } from '@odradek/protocol'
import { chainExpiries } from '@odradek/security'
import type { ConsolePlan, NodeConsole } from '../console/node-console.ts'
import type { ServiceName } from './followed-listeners.ts'

const RELOAD_MS = 60_000

type Services = Readonly<Record<ServiceName, NodeConsole | undefined>>

const SERVICE_NAMES: readonly ServiceName[] = ['CONSOLE', 'SCHEMA_REGISTRY', 'HTTP']

/** The running services that accept credentials which the client listeners at their addresses do not accept. */
export function findExtraLogins({ reviews, http }: ConsolePlan, services: Services): ExtraLogins[] {
  if (reviews === undefined) return []

  const methods = http.properties['authentication.method']
  const hasOwnLogins =
    'bootstrap.servers' in http.properties || (methods !== undefined && !/BASIC|OAUTH/i.test(methods))
  return SERVICE_NAMES.flatMap((name) => {
    const logins = reviews[name].extraLogins
    const followsListeners = services[name]?.url !== undefined && !(name === 'HTTP' && hasOwnLogins)
    return followsListeners && logins.length > 0 ? { name, logins } : []
  })
}

export class StatusReporter {
  readonly #services: Services
  readonly #report: (status: ServicesStatus) => void
  readonly #certificates: Record<string, ServicesStatus['certificates'][string]> = {}
  #plan: ConsolePlan
  #timer: NodeJS.Timeout | undefined
  #hasReported = false
  #isClosed = false

  constructor(plan: ConsolePlan, services: Services, report: (status: ServicesStatus) => void) {
    this.#plan = plan
    this.#services = services
    this.#report = report
  }

  /** Reads the services' own keystores, now and once a minute. A listener reports the certificate that it shares. */
  async watchKeyStores(): Promise<void> {
    const sources = Object.entries(this.#services).flatMap(([name, service]) =>
      service?.ownKey === undefined ? [] : { name, key: service.ownKey }
    )
    for (const { name, key } of sources) {
      const { readPem } = await import('./key-store.ts')
      // If the file cannot be read, the service keeps its previous certificate and logs the failure.
      const pem = await readPem(key).catch(() => undefined)
      if (pem !== undefined) this.#certificates[name] = chainExpiries(pem, [])
    }

    this.report(this.#plan)
    if (sources.length > 0 && !this.#isClosed)
      this.#timer = setTimeout(() => void this.watchKeyStores(), RELOAD_MS).unref()
  }

  report(plan: ConsolePlan): void {
    this.#plan = plan
    const { authorizer } = plan.registry
    const open = SERVICE_NAMES.flatMap((name): OpenService[] => {
      const user = this.#services[name]?.anonymousUser
      if (user === undefined || !plan.reviews?.[name].requiresCredentials) return []
      const principal = `User:${user}`
      const hasNoLimits = user === '' || !authorizer || authorizer.allowsWithoutAcl
      return [{ name, ...(!hasNoLimits && !authorizer.superUsers.includes(principal) && { principal }) }]
    })
    const extraLogins = findExtraLogins(plan, this.#services)

    // A broker starts with an empty status.
    this.#hasReported ||= open.length + extraLogins.length > 0 || Object.keys(this.#certificates).length > 0
    if (this.#hasReported) this.#report({ open, extraLogins, certificates: { ...this.#certificates } })
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }
}
