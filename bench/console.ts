// Measures the console: its memory beside an idle broker (Linux), a live tail in Chromium, and its first pages with 10,000 topics.
//
//   node bench/console.ts
import { spawn } from 'node:child_process'
import { on, once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { clientsOf } from '@odradek/cli/web-console'
import { Kafka } from '@odradek/client'
import { Catalog } from '@odradek/console'
import { Browser } from '../packages/odradek/test/support/browser.ts'
import { startConsole } from '../packages/odradek/test/support/console.ts'

const bin = join(import.meta.dirname, '../packages/odradek/bin/odradek.mjs')
const START = ['start', '--port', '0', '--log-level', 'ERROR']

async function run(args: readonly string[], ready: RegExp) {
  const child = spawn(process.execPath, [bin, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  let text = ''
  for await (const [piece] of on(child.stdout, 'data', { close: ['end'] })) {
    text += piece
    if (ready.test(text)) break
  }
  return {
    brokers: /localhost:\d+/.exec(text)?.[0],
    url: /http:\S+/.exec(text)?.[0],
    megabytes: () => Math.round(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) / 1024),
    async [Symbol.asyncDispose]() {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    }
  }
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-console-'))
await using plain = await run([...START, '--data', join(folder.path, 'plain')], /Ctrl-C/)
await using node = await run([...START, '--data', join(folder.path, 'shown'), '--console', '0'], /http:\S+\n/)
await setTimeout(12_000)
console.log(`idle: ${plain.megabytes()} MB, with the console ${node.megabytes()} MB`)

await using kafka = new Kafka({ brokers: node.brokers })
const [admin, producer] = [kafka.admin(), kafka.producer()]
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
  console.log(`tail: 50,000 records in ${Math.round(performance.now() - startMs)} ms, the page worked for ${Math.round(busyMs)} ms`)
} finally {
  await browser.close()
}

for (let step = 0; step < 20; step++)
  await admin.createTopics(Array.from({ length: 500 }, (_, index) => ({ name: `topic-${step}-${index}`, numPartitions: 4 })))
await producer.send('topic-19-499', { value: 'ready' })
await using alone = await run(['console', '-b', String(node.brokers), '-p', '0'], /http:\S+\n/)
// The console takes the first sample of its charts meanwhile.
await setTimeout(20_000)
for (const path of ['/', '/topics', '/topics?search=-77', '/topics/topic-7-7', '/?fresh=true']) {
  const startMs = performance.now()
  const answer = await fetch(`${alone.url}${path}`)
  console.log(
    `${path}: status ${answer.status}, ${(await answer.text()).length} characters in ${Math.round(performance.now() - startMs)} ms`
  )
}

// A console in this process has a clock that can jump past the age limit of its listing.
const { metadata, world } = clientsOf(kafka, {})
let aheadMs = 0
const clock = { now: () => Date.now() + aheadMs, monotonicMs: () => performance.now() }
await using aged = await startConsole(kafka, { catalog: new Catalog({ metadata, world: { ...world, clock } }) })
for (const listing of ['no listing', 'a listing of an hour ago']) {
  const startMs = performance.now()
  await aged.page('/')
  console.log(`/ with ${listing}: ${Math.round(performance.now() - startMs)} ms`)
  aheadMs += 3_600_000
}
