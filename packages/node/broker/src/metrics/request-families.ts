// The metrics of requests: their numbers, errors, sizes and times.
import { apiKeys, errorByCode } from '@odradek/protocol'
import type { Family, Sample } from '../instruments/prometheus-text.ts'
import type { ApiMetrics, RequestMetrics } from './request-metrics.ts'
import { QUANTILES, type Summary, summarize, summaryFamilies } from './summaries.ts'

const PREFIX = 'kafka_network_requestmetrics'
const TIMES = [
  'requestQueueTimeMs',
  'totalTimeMs',
  'localTimeMs',
  'remoteTimeMs',
  'responseQueueTimeMs',
  'responseSendTimeMs'
] as const

export function* requestFamilies(requests: RequestMetrics, nowMs: number): Generator<Family> {
  yield { name: `${PREFIX}_requests_total`, type: 'counter', samples: requestCounts(requests) }
  yield { name: `${PREFIX}_errors_total`, type: 'counter', samples: errorCounts(requests) }
  const families = (name: string, read: (api: ApiMetrics) => Summary) =>
    summaryFamilies(
      `${PREFIX}_${name}`,
      requests.named().map(([request, api]) => ({ ...read(api), labels: { request } }))
    )
  for (const key of TIMES) yield* families(key.toLowerCase(), (api) => summarize(api[key], nowMs))
  yield* families('requestbytes', (api) => summarize(api.requestBytes, nowMs, 1000))
  yield* families('throttletimems', ({ throttleTimeMs, totalTimeMs }) => {
    const unpaused = Math.max(0, totalTimeMs.recentCount(nowMs) - throttleTimeMs.recentCount(nowMs))
    return { count: totalTimeMs.count, values: throttleTimeMs.quantiles(QUANTILES, nowMs, unpaused) }
  })
}

function* requestCounts(requests: RequestMetrics): Generator<Sample> {
  for (const [request, api] of requests.named()) {
    for (const [version, value] of api.requests.entries()) {
      if (value !== undefined) yield { labels: { request, version: String(version) }, value }
    }
  }
}

function* errorCounts(requests: RequestMetrics): Generator<Sample> {
  for (const [apiKey, api] of requests.apis.entries()) {
    const request = apiKeys.get(apiKey)?.name ?? String(apiKey)
    for (const [code, value] of api?.errors ?? []) yield { labels: { request, error: errorByCode(code).name }, value }
  }
}
