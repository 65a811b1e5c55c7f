// Builds the playground, and runs its first program with only the globals of a web worker. That needs no browser, so the
// gate can do it. playground.e2e.ts uses the page in Chromium.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'

const WEB_GLOBALS = `AbortController AbortSignal DOMException Event EventTarget MessageChannel TextDecoder TextEncoder URL
  atob btoa clearInterval clearTimeout crypto performance queueMicrotask setInterval setTimeout structuredClone`

/** Runs in a thread, which reports the program's output when it has ended. */
const WEB_WORKER = `
  const { parentPort, workerData: { names, source, program } } = require('node:worker_threads')
  const lines = []
  require('node:vm').runInNewContext(source, {
    ...Object.fromEntries(names.map((name) => [name, globalThis[name]])),
    addEventListener: (type, listener) => type === 'message' && setTimeout(listener, 0, { data: program }),
    postMessage({ kind, text }) {
      if (kind === 'output' || kind === 'error') lines.push(text)
      if (kind === 'end' || kind === 'error') parentPort.postMessage(lines)
    }
  })`

test('the playground builds, and its first program runs without Node', { timeout: 300_000 }, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-playground-'))
  const page = join(folder.path, 'playground.html')
  const program = join(import.meta.dirname, '../../../../examples/playground/build.js')
  execFileSync(process.execPath, [program, page], { stdio: 'pipe' })

  const [, data] = /type="application\/json">(.*?)<\/script>/s.exec(readFileSync(page, 'utf8')) ?? assert.fail()
  const { worker: source, programs } = JSON.parse(data)
  const workerData = { names: WEB_GLOBALS.split(/\s+/), source, program: programs[0] }
  await using worker = new Worker(WEB_WORKER, { eval: true, execArgv: [], workerData })
  assert.deepEqual(await once(worker, 'message'), [['0 tea', '1 thread', '2 spool']])
})
