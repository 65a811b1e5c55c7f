// Measures the console: its memory beside an idle broker (Linux), a live tail in Chromium, a search, and its first
// pages with 10,000 topics.
//
//   node bench/console.ts [EXECUTABLE]     default: the sources; for the package: dist/odradek/lib/bin/odradek.mjs
import { spawn } from 'node:child_process'
import { on, once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { Browser } from '@odradek/testkit/browser'

const bin = process.argv[2] ?? join(import.meta.dirname, '../packages/odradek/bin/odradek.mjs')
const START = ['start', '--port', '0', '--log-level', 'ERROR']
using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-console-'))
const env = { ...process.env, NODE_COMPILE_CACHE: join(folder.path, 'cache') }

async function run(args: readonly string[], ready: RegExp) {
  const child = spawn(process.execPath, [bin, ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  let text = ''
  for await (const [piece] of on(child.stdout, 'data', { close: ['end'] })) {
    text += piece
    if (ready.test(text)) break
  }
  return {
    brokers: /localhost:\d+/.exec(text)?.[0],
    url: /http:\S+/.exec(text)?.[0],
    megabytes: () =>
      (Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) / 1024).toFixed(1),
    stop: () => child.kill() && once(child, 'exit'),
    async [Symbol.asyncDispose]() {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
}

async function view(what: string, url: string): Promise<void> {
  const startMs = performance.now()
  const response = await fetch(url)
  const { length } = await response.text()
  if (!response.ok) throw new Error(`${url} answers ${response.status}`)
  console.log(`${what}: ${length} characters in ${Math.round(performance.now() - startMs)} ms`)
}

const start = (name: string, ...more: string[]) => run([...START, '--data', join(folder.path, name), ...more], /Ctrl-C/)
// Node keeps the compiled code of this first visit for all later ones on the machine.
await using first = await start('first')
await setTimeout(3000)
await view('first request after the installation, empty broker, /', `${first.url}/`)
await first.stop()
await using node = await start('visited')
await setTimeout(3000)
const unvisited = node.megabytes()
await view('first request, empty broker, /', `${node.url}/`)
await using plain = await start('plain', '--console', 'off')
await using large = await start('large')
await setTimeout(12_000)
console.log(`idle: ${plain.megabytes()} MB without a console, ${large.megabytes()} MB with one`)
console.log(`idle: ${unvisited} MB before a visit, ${node.megabytes()} MB after it`)

await using kafka = new Kafka({ brokers: node.brokers })
const admin = kafka.admin()
const producer = kafka.producer()
const browser = await Browser.open(join(folder.path, 'browser'))
try {
  await admin.createTopics(['tail'])
  await browser.goTo(`${node.url}/topics/tail/records`)
  await browser.evaluate("document.querySelector('[data-live] button').click()")
  // The CPU time of the page's thread does not depend on the load of the machine.
  await browser.call('Performance.enable', { timeDomain: 'threadTicks' })
  const records = Array.from({ length: 500 }, () => ({ value: 'x'.repeat(100) }))
  const startMs = performance.now()
  for (let step = 1; step <= 100; step++) {
    await producer.sendBatch('tail', records)
    await setTimeout(Math.max(0, startMs + 50 * step - performance.now()))
  }
  await browser.until("document.querySelector('output').textContent === '50000 new'")
  const { metrics } = (await browser.call('Performance.getMetrics')) as { metrics?: { name: string; value: number }[] }
  const busyMs = 1000 * Number(metrics?.find(({ name }) => name === 'TaskDuration')?.value)
  console.log(
    `tail: 50,000 records in ${Math.round(performance.now() - startMs)} ms, the page worked for ${Math.round(busyMs)} ms`
  )
} finally {
  await browser.close()
}

const SEARCHED = 1_000_000
await admin.createTopics([{ name: 'searched', numPartitions: 4 }])
for (let sent = 0; sent < SEARCHED; sent += 10_000)
  await producer.sendBatch(
    'searched',
    Array.from({ length: 10_000 }, (_, index) => ({
      key: `key-${sent + index}`,
      value: JSON.stringify({ id: sent + index, text: 'x'.repeat(175) })
    }))
  )
for (let round = 0; round < 3; round++) {
  const startMs = performance.now()
  const query = new URLSearchParams({ from: 'oldest', search: 'nowhere' })
  for (let remaining = SEARCHED; remaining > 0; ) {
    const response = await fetch(`${node.url}/api/topics/searched/records?${query}`)
    if (!response.ok) throw new Error(`the search answers ${response.status}`)
    const found = (await response.json()) as { nextId?: string; remaining?: number }
    remaining = found.remaining ?? 0
    query.set('after', found.nextId ?? '')
  }
  console.log(`search: ${Math.round((1000 * SEARCHED) / (performance.now() - startMs))} records of 200 B a second`)
}

await using many = new Kafka({ brokers: large.brokers })
const creator = many.admin()
for (let step = 0; step < 20; step++)
  await creator.createTopics(
    Array.from({ length: 500 }, (_, index) => ({ name: `topic-${step}-${index}`, numPartitions: 4 }))
  )
await many.producer().send('topic-19-499', { value: 'ready' })
// The broker finishes the files of its new logs meanwhile.
await setTimeout(5000)
await view('odradek start, first request, /', `${large.url}/`)
for (const path of ['/', '/topics', '/topics?search=-77', '/topics/topic-7-7']) {
  // A person looks at each page for a moment.
  await setTimeout(1500)
  await view(`odradek start, ${path}`, `${large.url}${path}`)
}
await using alone = await run(['console', '-b', String(large.brokers), '-p', '0'], /http:\S+\n/)
await view('odradek console, first request, /', `${alone.url}/`)
