// Assertions on the series and alerts of a running Prometheus.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import type { Series } from './prometheus-server.ts'

export const WAIT_MS = 150_000
export const FIRING = 'ALERTS{alertstate="firing"}'

/** `prometheus` is called for each query, so a test file can start Prometheus later, in a hook. */
export function watchAlerts(prometheus: () => { query(expr: string): Promise<Series[]> }) {
  /** Waits until each query returns its values. */
  function expectValues(expected: Readonly<Record<string, readonly number[]>>): Promise<void> {
    return eventually(async () => {
      for (const [expr, values] of Object.entries(expected)) {
        const found = (await prometheus().query(expr)).map(({ value }) => value)
        assert.deepEqual(found, values, `${expr} returned [${found}]`)
      }
    }, WAIT_MS)
  }

  /** Waits until all alerts fire, applies the remedy, and waits until none is firing or pending. */
  async function expectAlerts(alerts: Readonly<Record<string, string>>, remedy: () => Promise<unknown>): Promise<void> {
    const selectors = Object.entries(alerts).map(([name, labels]) => `alertname="${name}",${labels}`)
    await expectValues(Object.fromEntries(selectors.map((one) => [`max(ALERTS{alertstate="firing",${one}})`, [1]])))
    await remedy()
    await expectValues(Object.fromEntries(selectors.map((one) => [`ALERTS{${one}}`, []])))
  }

  async function listFiredAlerts(): Promise<string[]> {
    const fired = await prometheus().query(`count by (alertname) (max_over_time(${FIRING}[1h]))`)
    return fired.map(({ labels }) => labels.alertname).sort()
  }

  return { expectValues, expectAlerts, listFiredAlerts }
}
