// Serves the metrics of a Connect worker or MirrorMaker at `odradek.metrics.listener`.
import { serveMetrics } from '@odradek/broker/metrics-endpoint'
import { type Family, formatFamilies } from '@odradek/broker/prometheus-text'
import { parseBootstrapServers } from '@odradek/config'
import { ConfigError, type Metric, type Settings } from '@odradek/connect'
import type { World } from '@odradek/world'
import { createRuntimeMetrics } from '@odradek/world/node'

const SETTING = 'odradek.metrics.listener'
/** The other metrics of a process have the names of a broker's. */
const OF_ANY_PROCESS = /^(process|nodejs|jvm)_/

/** Call it once the process has started, because /ready succeeds from then on. Without the setting it does nothing. */
export async function openMetricsListener(
  world: World,
  settings: Settings,
  source: { metrics(): Promise<readonly Metric[]> }
): Promise<AsyncDisposable | undefined> {
  const text = settings[SETTING]?.trim()
  if (!text) return undefined

  const [address] = parseBootstrapServers(SETTING, [text])
  const runtime = createRuntimeMetrics()
  const ofProcess = (): Metric[] =>
    Object.entries(runtime()).flatMap(([name, value]) => (OF_ANY_PROCESS.test(name) ? { name, value } : []))
  const listener = await serveMetrics(world, address, {
    collect: async () => formatFamilies(toFamilies([...(await source.metrics()), ...ofProcess()])),
    checkReady: async () => ({ isReady: true, text: 'ready' })
  }).catch((error: Error) => {
    throw new ConfigError(`${SETTING}: cannot listen on ${text}: ${error.message}`, { cause: error })
  })
  return {
    async [Symbol.asyncDispose]() {
      await listener.close()
    }
  }
}

export function toFamilies(metrics: readonly Metric[]): Family[] {
  const families = new Map<string, Metric[]>()
  for (const metric of metrics) {
    families.getOrInsert(metric.name, []).push(metric)
  }
  return Array.from(
    families,
    ([name, samples]): Family => ({ name, type: /_total$|^jvm_gc_/.test(name) ? 'counter' : 'gauge', samples })
  )
}
