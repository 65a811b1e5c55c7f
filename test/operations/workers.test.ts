// The commands of Connect and MirrorMaker serve only after their start, report a failure, and always stop what they have started.
// Runs alone, because it replaces imports.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { importWith } from './fake/imports.ts'

type Settings = Record<string, string>
const FILES: Settings = {
  'a.json': '{"name":"a","config":{"n":1,"none":null},"initial_state":"paused"}',
  b: '{"name":"b"}'
}

/** How a step goes wrong. The step `run` is the time after the start. */
let faults: Record<string, 'fails' | 'hangs'> = {}
let steps: string[] = []
let user = new AbortController()
let running = 0

async function step(name: string): Promise<void> {
  steps.push(running === 0 ? name : `${name} too early`)
  if (faults[name] === 'hangs') return await new Promise(() => user.abort())
  running++
  await setImmediate()
  running--
  if (faults[name] === 'fails') throw new Error(name)
}

class Worker {
  readonly ended = new Promise((resolve) => faults.run && resolve(new Error('run')))
  constructor(_world: unknown, _version: unknown, routes: Settings[] = []) {
    steps.push(...routes.map(({ target }) => `to ${target}`))
  }
  start = () => step('start')
  stop = () => step('stop')
  failure = () => this.ended
  create = (settings: Settings, state: string) => step(`${Object.values(settings)} ${state}`)
}

function log(): void {
  steps.push('announce')
  if (faults.run !== undefined) return
  void setImmediate().then(() => {
    steps.push('signal')
    user.abort()
  })
}

const world = { logger: { log } }
const rest = {
  urls: [],
  serve: () => steps.push(running === 0 ? 'serve' : 'serve too early'),
  close: () => step('close')
}
const imports = {
  '@odradek/world/node': { createNodeWorld: () => world },
  '@odradek/client': {
    Kafka: class {
      [Symbol.asyncDispose] = () => step('disconnect')
    }
  },
  '@odradek/connect': {
    ConfigError: Error,
    DistributedHerder: Worker,
    StandaloneHerder: Worker,
    FileBacking: Object,
    OffsetStore: Object,
    createRestHandler() {},
    required() {},
    oneOf: (settings: Settings, name: string) => settings[name]
  },
  '@odradek/mirror': {
    MirrorMaker: Worker,
    listWarnings: () => [],
    parseRoutes: () => [{ target: 'a' }, { target: 'b' }]
  },
  '@odradek/server/connect/worker-setup': { setUpWorker: async () => ({ rest, world, worker: {} }) },
  '@odradek/server/connect/worker-command': {
    ...Object.fromEntries(
      ['clientSettings', 'readSettings', 'settingsIn', 'createConfigResolver'].map((name) => [name, () => ({})])
    ),
    readWith: (file: string, parse: (bytes: Buffer) => unknown) => parse(Buffer.from(FILES[file])),
    aborted: (signal: AbortSignal) =>
      new Promise<void>((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve()))),
    untilStopped: (run: (signal: AbortSignal) => Promise<void>) => run(user.signal).catch(() => steps.push('failed'))
  }
}

const END = 'close; stop; disconnect'
const CASES: [line: string, faults: typeof faults, steps: string][] = [
  ['standalone w a.json b', {}, `start; a,1 PAUSED; b RUNNING; serve; announce; signal; ${END}`],
  ['standalone w b', { start: 'fails' }, `start; ${END}; failed`],
  ['standalone w b a.json', { 'b RUNNING': 'fails' }, `start; b RUNNING; ${END}; failed`],
  ['distributed w', {}, `start; serve; announce; signal; ${END}`],
  ['distributed w', { start: 'fails' }, `start; ${END}; failed`],
  ['distributed w', { start: 'hangs' }, `start; ${END}`],
  ['distributed w', { run: 'fails' }, `start; serve; announce; ${END}; failed`],
  ['mirror-maker w', {}, 'to a; to b; start; announce; signal; stop'],
  ['mirror-maker w --clusters b', { start: 'fails' }, 'to b; start; stop; failed'],
  ['mirror-maker w --clusters b', { start: 'hangs' }, 'to b; start; stop'],
  ['mirror-maker w --clusters b', { run: 'fails' }, 'to b; start; announce; stop; failed'],
  ['mirror-maker w --clusters c', {}, 'failed']
]

for (const [line, own, expected] of CASES)
  test(`connect-${line} takes its steps one after the other, with the faults ${JSON.stringify(own)}`, async () => {
    const [name, ...args] = line.split(' ')
    const { main } = await importWith(`cli/src/commands/connect-${name}.ts`, imports)
    faults = own
    steps = []
    user = new AbortController()
    await main(args)
    assert.deepEqual([steps.join('; '), running], [expected, 0])
  })
