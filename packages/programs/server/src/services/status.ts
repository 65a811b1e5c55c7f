// Tells a broker what `odradek doctor` and the metrics need to know about its node's services.
import type { ServicesStatus } from '@odradek/broker'
import type { OpenService } from '@odradek/protocol'
import { chainExpiries } from '@odradek/security'
import type { ConsolePlan, NodeConsole } from '../console/node-console.ts'
import type { ServiceName } from './followed-listeners.ts'

const RELOAD_MS = 60_000

type Services = Readonly<Record<ServiceName, NodeConsole | undefined>>

const SERVICE_NAMES: readonly ServiceName[] = ['CONSOLE', 'SCHEMA_REGISTRY', 'HTTP']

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
      if (user === undefined || !plan.requiresCredentials?.[name]) return []
      const principal = `User:${user}`
      const hasNoLimits = user === '' || !authorizer || authorizer.allowsWithoutAcl
      return [{ name, ...(!hasNoLimits && !authorizer.superUsers.includes(principal) && { principal }) }]
    })

    // A broker starts with an empty status.
    this.#hasReported ||= open.length > 0 || Object.keys(this.#certificates).length > 0
    if (this.#hasReported) this.#report({ open, certificates: { ...this.#certificates } })
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }
}
