import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type BrokerProcess, freePort, startBroker } from '../support/brokers.ts'
import { readPages } from './pages.ts'
import { parseSnippets, runSnippet, saveSnippet } from './snippets.ts'

const root = join(import.meta.dirname, '../..')
const readme = readPages('../README', 'start/clients-and-tools')
const blocks = [...readme.matchAll(/```(\w+)\n([\s\S]*?)```/g)].map(([, language, text]) => ({
  language,
  lines: text.trim().split('\n'),
  text
}))
const folder = mkdtempSync(join(tmpdir(), 'odradek-readme-'))
after(() => rmSync(folder, { recursive: true, force: true }))

/** Resolves when the process has written `wanted`; fails when it ends before. */
async function written(child: ChildProcess, wanted: RegExp): Promise<void> {
  let output = ''
  const found = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (text) => {
        output += text
        if (wanted.test(output)) resolve()
      })
    }
  })
  const ended = once(child, 'close').then(([code]) =>
    assert.fail(`ended with ${code} before it wrote ${wanted}:\n${output}`)
  )
  await Promise.race([found, ended])
}

async function stop(child: ChildProcess): Promise<void> {
  const ended = child.exitCode ?? child.signalCode ?? once(child, 'exit')
  child.kill('SIGTERM')
  await ended
}

test('setting up is exactly two commands', () => {
  const commands = blocks[0].lines.map((line) => line.replace(/ *#.*/, ''))
  assert.deepEqual(commands, ['npm start', 'npm test'])
})

test('npm start serves the kafkajs example, and exits when npm is stopped', { timeout: 180_000 }, async () => {
  const port = await freePort()
  const npm = spawn('npm', ['start', '--', '--port', String(port), '--data', join(folder, 'start')], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe']
  })
  await written(npm, new RegExp(`localhost:${port}`))
  const example =
    blocks.find(({ language }) => language === 'js')?.text.replaceAll('localhost:9092', `localhost:${port}`) ?? ''
  // In node_modules, from where the example finds kafkajs.
  const file = join(root, 'node_modules/.cache', `readme-${process.pid}.mjs`)
  mkdirSync(join(root, 'node_modules/.cache'), { recursive: true })
  writeFileSync(file, example)
  after(() => rmSync(file))
  const client = spawn(process.execPath, [file], { stdio: ['ignore', 'pipe', 'pipe'] })
  await written(client, /^0 0 \{"total":3\}$/m)
  await stop(client)
  await stop(npm)
  await freed(port)
})

/** One after the other on one broker, as a reader runs them. */
let broker: BrokerProcess | undefined
after(() => broker?.[Symbol.asyncDispose]())
for (const [what, isMeant, printed] of [
  ['the odradek command does', /^odradek /, /^o-1 \{"total":3\}$/m],
  ['the tools of Kafka do', /^kafka-topics/, /^\{"total":3\}$/m]
] as const) {
  test(`${what} what the manual shows`, { timeout: 180_000 }, async () => {
    broker ??= await startBroker()
    const text =
      blocks.find((block) => isMeant.test(block.text))?.text.replaceAll('localhost:9092', broker.bootstrapServers) ?? ''
    const bin = mkdtempSync(join(folder, 'bin-'))
    for (const room of ['odradek', 'cli'])
      for (const file of readdirSync(join(root, 'packages/programs', room, 'bin')).filter((name) =>
        name.endsWith('.mjs')
      ))
        for (const suffix of ['', '.sh'])
          symlinkSync(join(root, 'packages/programs', room, 'bin', file), join(bin, file.replace('.mjs', suffix)))
    const env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, ODRADEK_BROKERS: broker.bootstrapServers }
    const child = spawn('sh', ['-e', '-c', text], { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'] })
    await written(child, printed)
    await stop(child)
  })
}

test('the programs of the README print what their comments show', { timeout: 180_000 }, async () => {
  await using fresh = await startBroker()
  // Below the checkout, from where a program finds the client.
  const program = join(root, '.cache', `readme-${process.pid}.ts`)
  mkdirSync(join(root, '.cache'), { recursive: true })
  after(() => rmSync(program))
  const snippets = parseSnippets(readme)
  assert.deepEqual(
    snippets.map(({ prints }) => prints.length),
    [1, 1, 1]
  )
  for (const snippet of snippets) {
    saveSnippet(snippet, program, { brokers: fresh.bootstrapServers, registryUrl: '' })
    await runSnippet(snippet, program, 60_000)
  }
})

test("the README's share of Apache's tests is that of the compatibility page", () => {
  const counts = /Of the (\d+) applicable .*?\*\*(\d+) pass/.exec(readPages('../COMPATIBILITY')) ?? assert.fail()
  assert.ok(readme.includes(`[${Math.round((100 * Number(counts[2])) / Number(counts[1]))}% of the applicable`))
})

test('a server.properties starts as with Apache Kafka', { timeout: 180_000 }, async () => {
  const [port, controllerPort] = [await freePort(), await freePort()]
  // A node id that no broker of this machine has, as kafka-server-stop sends its signal to all that match.
  const nodeId = 800_000_000 + process.pid
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': String(nodeId),
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}`,
    'log.dirs': join(folder, 'logs')
  }
  mkdirSync(join(folder, 'config'))
  writeFileSync(
    join(folder, 'config/server.properties'),
    Object.entries(properties)
      .map((entry) => entry.join('='))
      .join('\n')
  )
  const [format, start, end] = blocks.find(({ text }) => text.includes('kafka-storage format'))?.lines ?? []
  const shell = (line: string) => ['-c', `PATH=${root}/node_modules/.bin:$PATH; ${line}`]
  execFileSync('sh', shell(format), { cwd: folder, stdio: 'pipe' })
  const server = spawn('sh', shell(`exec ${start}`), { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] })
  await written(server, /Transitioning from RECOVERY to RUNNING/)
  const ended = once(server, 'exit')
  execFileSync('sh', shell(`${end} --node-id=${nodeId}`), { cwd: folder })
  assert.deepEqual(await ended, [0, null])
})

/** Waits until nothing listens on the port: the broker below npm has ended. */
async function freed(port: number): Promise<void> {
  for (;;) {
    const { ok } = await fetch(`http://127.0.0.1:${port}/`).then(
      () => ({ ok: false }),
      (error) => ({ ok: error.cause?.code === 'ECONNREFUSED' })
    )
    if (ok) return
  }
}
