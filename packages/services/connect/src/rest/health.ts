// The health endpoints. /health reports whether the worker can handle a request within the timeout, which may depend on
// the cluster. /health/tasks is for liveness probes: it fails only if the code of a task on this worker is stalled.

import { endsWithin } from '@odradek/world'
import type { Herder } from '../herder/herder.ts'
import { RestError } from '../plugins.ts'
import type { RestResponse } from './api.ts'

const TIMEOUT_MS = 10_000

export async function checkHealth(herder: Herder): Promise<RestResponse> {
  const isHealthy = await endsWithin(herder.options.world, herder.health(), TIMEOUT_MS)
  if (isHealthy)
    return {
      status: 200,
      body: { status: 'healthy', message: 'Worker has completed startup and is ready to handle requests.' }
    }
  const message = 'Worker was unable to handle this request and may be unable to handle other requests.'
  return { status: 500, body: { status: 'unhealthy', message } }
}

export async function checkTaskHealth(herder: Herder, query: URLSearchParams): Promise<RestResponse> {
  const { kafka, launch } = herder.options
  const stalledAfterMs = query.has('stalledAfterMs') ? Number(query.get('stalledAfterMs')) : undefined
  if (stalledAfterMs !== undefined && !(stalledAfterMs > 0))
    throw new RestError(400, 'stalledAfterMs must be a positive number of milliseconds')

  const own = kafka.health({ stalledAfterMs })
  const launched = (await launch?.health?.({ stalledAfterMs })) ?? []
  const byAge = [own, ...launched].sort((a, b) => (b.oldest?.ageMs ?? -1) - (a.oldest?.ageMs ?? -1))
  const { isStalled, oldest } = byAge.find((health) => health.isStalled) ?? byAge[0]
  return { status: isStalled ? 503 : 200, body: { isStalled, isReachable: own.isReachable, oldest } }
}
