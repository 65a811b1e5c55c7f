// Keeps web pages in the operator's browser away from a REST listener whose only protection is its loopback address.
import { isRebindable } from '@odradek/base'
import { list, type Settings } from '@odradek/connect'
import { OriginGuard } from '@odradek/http'
import type { ServedRequest } from '@odradek/world'

/** Returns the refusal of a request, or undefined to serve it. */
export type PageCheck = (request: ServedRequest) => { status: number; message: string } | undefined

export function createPageCheck(worker: Settings): PageCheck {
  const advertised = worker['rest.advertised.host.name']?.trim().toLowerCase()
  const guard = new OriginGuard({
    origins: list(worker['access.control.allow.origin']),
    servesHost: (name) => name === advertised || !isRebindable(name)
  })
  return (request) => {
    const { kind } = guard.classify(request)
    if (kind === 'unknown-host') {
      const message = 'This worker is on a loopback address: use localhost, or the name in rest.advertised.host.name'
      return { status: 421, message }
    }
    if (kind !== 'foreign') return undefined
    const message = 'Pages of other sites may not use this worker: list their origin in access.control.allow.origin'
    return { status: 403, message }
  }
}
