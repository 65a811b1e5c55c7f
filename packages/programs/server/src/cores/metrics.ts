// The metrics and the readiness of all brokers of a node. Each sample gets the label `broker_id`.
import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import type { CoreBroker } from './core-broker.ts'

/** A timeout, so that one hung broker does not block the metrics of the others. */
const SCRAPE_MS = 5000

export async function collectMetrics(brokers: readonly CoreBroker[]): Promise<Iterable<string>> {
  const pages = brokers.map(async ({ nodeId, metricsPort, isUp, restartCount }) => {
    const page =
      metricsPort === undefined
        ? ''
        : await request(metricsPort, '/metrics')
            .then(text)
            .catch(() => '')
    const up = `# TYPE odradek_broker_up gauge\nodradek_broker_up ${Number(isUp && page !== '')}\n`
    const restarts = `# TYPE odradek_broker_restarts_total counter\nodradek_broker_restarts_total ${restartCount}\n`
    return [nodeId, up + restarts + page] as const
  })
  return mergePages(await Promise.all(pages))
}

/** A node is ready when all of its brokers are. */
export async function collectReadiness(brokers: readonly CoreBroker[]): Promise<{ isReady: boolean; text: string }> {
  const down = { isReady: false, state: 'down' }
  const ask = async (port: number) => {
    const response = await request(port, '/ready')
    return { isReady: response.statusCode === 200, state: (await text(response)).trim() }
  }
  const results = await Promise.all(
    brokers.map(({ metricsPort }) => (metricsPort === undefined ? down : ask(metricsPort).catch(() => down)))
  )
  return {
    isReady: results.every(({ isReady }) => isReady),
    text: results.map(({ state }, index) => `broker ${brokers[index].nodeId}: ${state}`).join('\n')
  }
}

function request(port: number, path: string): Promise<IncomingMessage> {
  const options = { host: '127.0.0.1', port, path, agent: false, signal: AbortSignal.timeout(SCRAPE_MS) }
  return new Promise((resolve, reject) => get(options, resolve).on('error', reject))
}

/** The Prometheus format requires all samples of a metric family to be grouped under a single TYPE line. */
function mergePages(pages: readonly (readonly [number, string])[]): Iterable<string> {
  const families = new Map<string, string>()
  for (const [nodeId, page] of pages) {
    for (const family of page.split(/(?<=\n)(?=# TYPE )/)) {
      const head = family.slice(0, family.indexOf('\n'))
      const samples = family
        .slice(head.length, -1)
        .replace(/(\n\w+)([{ ])/g, (_, name, next) => `${name}{broker_id="${nodeId}"${next === '{' ? ',' : '} '}`)
      families.set(head, (families.get(head) ?? head) + samples)
    }
  }
  return families.values().map((family) => `${family}\n`)
}
