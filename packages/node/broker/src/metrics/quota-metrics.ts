// The clients that have a quota; others are not measured.

import { type Family, gauge } from '../instruments/prometheus-text.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'

const QUOTAS = [
  ['produce', 'byte_rate', 'producer_byte_rate'],
  ['fetch', 'byte_rate', 'consumer_byte_rate'],
  ['request', 'request_time', 'request_percentage']
] as const

export function* quotaFamilies(quotas: ClientQuotas, nowMs: number): Generator<Family> {
  const usage = [...quotas.usage(nowMs)]
  for (const [type, rate, kind] of QUOTAS) {
    const clients = usage.filter((one) => one.kind === kind)
    const samples = (key: 'perSecond' | 'throttleTimeMs') =>
      clients.map((client) => ({ labels: { user: client.user, clientId: client.clientId }, value: client[key] }))
    yield { name: `kafka_server_${type}_${rate}`, type: 'gauge', samples: samples('perSecond') }
    yield { name: `kafka_server_${type}_throttle_time`, type: 'gauge', samples: samples('throttleTimeMs') }
    yield gauge(`kafka_server_${type}_queue_size`, clients.filter(({ isPaused }) => isPaused).length)
  }
  yield gauge('kafka_server_request_exempt_request_time', quotas.exemptPercentage(nowMs))

  const samples = quotas.mutationTokens().map(({ tokens, ...labels }) => ({ labels, value: tokens }))
  yield { name: 'kafka_server_controllermutation_tokens', type: 'gauge', samples }
}
