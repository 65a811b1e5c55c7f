// The shipped Prometheus files, and a Prometheus that runs them faster than real time.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@odradek/testkit/ports'
import { parse, stringify } from 'yaml'

interface Rule {
  readonly alert: string
}

export interface Series {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

export const FILES = join(import.meta.dirname, '../../deploy/helm/odradek/prometheus')
const read = (file: string): string => readFileSync(join(FILES, file), 'utf8')
export const RULES: Rule[] = parse(read('alerts.yml')).groups.flatMap((group: { rules: Rule[] }) => group.rules)

export const skipWithout = (program: string) => spawnSync(program, ['--version']).status !== 0 && `no ${program}`

/** What a minute in an alert rule takes in a test. */
const SECONDS_PER_MINUTE = 5

/** `targets` has the addresses for each entry of static_configs, in the order of the file. */
export async function startPrometheus(folder: string, targets: readonly (readonly string[])[]) {
  const config = parse(read('prometheus.yml'))
  config.global = { scrape_interval: '2s', evaluation_interval: '1s' }
  const entries = config.scrape_configs.flatMap((job: { static_configs: unknown[] }) => job.static_configs)
  assert.equal(entries.length, targets.length)
  for (const [index, entry] of entries.entries()) entry.targets = targets[index]
  writeFileSync(join(folder, 'prometheus.yml'), stringify(config))
  const alerts = read('alerts.yml').replace(/\b(\d+)m\b/g, (_, minutes) => `${minutes * SECONDS_PER_MINUTE}s`)
  writeFileSync(join(folder, 'alerts.yml'), alerts)

  const address = `127.0.0.1:${await freePort()}`
  const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=series', `--web.listen-address=${address}`]
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' })
  const exited = once(child, 'exit')
  return {
    async query(expr: string): Promise<Series[]> {
      const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query: expr })}`)
      const text = await response.text()
      assert.ok(response.ok, text)
      const found: { metric: Series['labels']; value: [number, string] }[] = JSON.parse(text).data.result
      return found.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }))
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill()
      await exited
    }
  }
}
