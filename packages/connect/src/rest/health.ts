// The /health endpoint. A worker is healthy if it can handle a request within the timeout.

import type { Herder } from '../herder/herder.ts'
import { endsWithin } from '../worker/waiting.ts'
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
