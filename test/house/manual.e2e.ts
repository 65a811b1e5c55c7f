// The commands of Learn and Production as a reader types them, and the names of metrics beside those of a node.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import type { BrokerInProcess } from '@odradek/embedded/embedded-broker'
import { eventually } from '@odradek/testkit'
import { startKafka } from 'odradek'
import { freePort } from '../support/brokers.ts'

const root = join(import.meta.dirname, '../..')
const read = (page: string): string => readFileSync(join(root, 'docs', page), 'utf8')
const cwd = mkdtempSync(join(tmpdir(), 'odradek-manual-'))
after(() => rmSync(cwd, { recursive: true, force: true }))
const env = { ...process.env, PATH: `${dirname(process.execPath)}:${root}/bin:${process.env.PATH}` }

async function shell(line: string, variables = {}): Promise<string> {
  const options = { cwd, env: { ...env, ...variables }, timeout: 60_000 }
  const { stdout, stderr } = await promisify(execFile)('sh', ['-e', '-c', line], options)
  return stdout + stderr
}

test('the commands of Learn print what it shows, and its cluster has the listed metrics', {
  timeout: 240_000
}, async () => {
  await using kafka = await startKafka({ brokers: 3, config: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  const steps = [...read('start/learn.md').matchAll(/^\$ (.*)\n((?:[^$`].*\n)*)/gm)]
  assert.ok(steps.length >= 15)
  // The ids of the brokers in a row of replicas are the controller's choice.
  const comparable = (text: string) => text.replace(/\d +\d,\d,\d +\d,\d,\d/g, 'brokers')
  for (const [, line, shown] of steps) {
    // Without a terminal the commands print JSON, and no count of sent records.
    const command = line.includes(' describe ') ? `${line} -o table` : line
    const printed = await shell(command.replace('localhost:9092', kafka.bootstrapServers), {
      ODRADEK_BROKERS: kafka.bootstrapServers
    })
    assert.equal(comparable(printed), comparable(shown.replace(/^\d records sent\n/, '')), line)
  }

  const served = new Set<string>()
  for (const broker of kafka.brokers) {
    const response = await fetch(`http://127.0.0.1:${(broker as BrokerInProcess).server?.metricsPort}/metrics`)
    for (const [name] of (await response.text()).matchAll(/^\w+/gm)) served.add(name)
  }
  const names = (page: string) => new Set(read(page).match(/\b(kafka|process|nodejs|jvm)_\w+/g))
  const listed = names('reference/metrics.md')
  const own = new Set(read('reference/metrics.md').match(/\bodradek_\w+/g))
  const isListed = (name: string) =>
    own.has(name) || listed.has(name) || listed.has(name.replace(/_count(_total)?$/, ''))
  assert.deepEqual(
    [...served].filter((name) => !isListed(name)),
    []
  )
})

test('the secured cluster of the manual starts, and takes a record from its admin', { timeout: 240_000 }, async (t) => {
  const page = read('operate/secure/three-nodes.md')
  let [, script] = /```sh\n([\s\S]*?)```/.exec(page) ?? []
  let variables = ''
  for (const prefix of ['909', '919']) {
    for (const n of [1, 2, 3]) variables += `port${prefix}${n}=${await freePort()}\n`
    script = script.replaceAll(`:${prefix}$n`, `:$(eval echo \\$port${prefix}$n)`)
  }
  script = `${variables}${script.replace(/:(919\d)/g, ':$port$1')}\nwait`
  const nodes = spawn('sh', ['-e', '-c', script], { cwd, env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] })
  const ended = once(nodes, 'exit')
  t.after(async () => {
    process.kill(-Number(nodes.pid), 'SIGKILL')
    await ended
  })
  const admin = `-b localhost:${/port9091=(\d+)/.exec(variables)?.[1]} --command-config admin.properties`
  await eventually(() => shell(`odradek topic ls ${admin} && odradek topic create safe ${admin}`), 150_000)
  await shell(`echo tea | odradek produce safe ${admin}`)
  assert.match(await shell(`odradek topic describe safe -o table ${admin}`), /\d,\d,\d +\d,\d,\d +0 +1 +1/)
})
