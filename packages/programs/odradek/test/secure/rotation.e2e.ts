// Follows docs/operate/secure/rotation.md on three processes of `odradek start --secure`.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { parseProperties } from '@odradek/config'
import { CertificateFolder } from '@odradek/server/certificates'
import { eventually } from '@odradek/testkit'
import { freePort, freePortWithQuorum } from '@odradek/testkit/ports'
import { runCommand } from '../support/run-command.ts'

const DAY_MS = 86_400_000
const IDS = [1, 2, 3]
const cwd = mkdtempSync(join(tmpdir(), 'odradek-rotation-'))
const ports = [await freePortWithQuorum(), await freePortWithQuorum(), await freePortWithQuorum()]
const metrics = `127.0.0.1:${await freePort()}`
const brokers = ports.map((port) => `127.0.0.1:${port}`)
const children = new Map<number, ChildProcess>()
const file = (name: string, id = 1) => join(cwd, `data${id}-secure`, name)
const readAdmin = () => Object.fromEntries(parseProperties(readFileSync(file('admin.properties'))))

after(async () => {
  await Promise.all(IDS.map((id) => stop(id, 'SIGKILL')))
  rmSync(cwd, { recursive: true })
})

/** Resolves with the output of the startup. */
function start(id: number): Promise<string> {
  const own = id === 1 ? `--override odradek.metrics.listener=${metrics}` : `--join ${brokers[0]}`
  const services = '--console off --override odradek.schema.registry.listener=off'
  const line = `start --secure --voter --host 127.0.0.1 --port ${ports[id - 1]} --data data${id} ${services} ${own}`
  const child = spawn(process.execPath, [join(import.meta.dirname, '../../bin/odradek.mjs'), ...line.split(' ')], {
    cwd
  })
  children.set(id, child)
  return new Promise((resolve, reject) => {
    let output = ''
    child.once('close', () => reject(new Error(output)))
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk
        if (output.includes('bootstrap server')) resolve(output)
      })
    }
  })
}

async function stop(id: number, signal: NodeJS.Signals): Promise<void> {
  const child = children.get(id)
  if (child?.kill(signal)) await once(child, 'exit')
}

const run = (line: string) =>
  runCommand([...line.split(' '), '-b', brokers.join(), '--command-config', file('admin.properties')], { cwd })

async function succeed(line: string): Promise<string> {
  const { code, text } = await run(line)
  assert.equal(code, 0, text)
  return text
}

async function readDaysLeft(): Promise<number> {
  const text = await (await fetch(`http://${metrics}/metrics`)).text()
  const seconds = /^odradek_certificate_expiry_timestamp_seconds\{.*"SASL_SSL".*\} (\S+)/m.exec(text)?.[1]
  return Math.round((Number(seconds) * 1000 - Date.now()) / DAY_MS)
}

/** The client keeps the credentials from before the step, as an application does until it is restarted. */
async function rotateWhileWriting(step: string, acknowledged: string[]): Promise<void> {
  const trustStore = join(cwd, `before-${step}.pem`)
  cpSync(file('ca.pem'), trustStore)
  await using kafka = new Kafka({ brokers, ...readAdmin(), 'ssl.truststore.location': trustStore })
  let isRotating = true

  async function write(): Promise<void> {
    const producer = kafka.producer()
    while (isRotating) {
      const value = String(acknowledged.length)
      await producer.send('orders', { value })
      acknowledged.push(value)
      await setTimeout(50)
    }
  }
  async function rotate(): Promise<void> {
    const advice = await succeed(`certs rotate ${step} --dir data1-secure`)
    for (const id of [2, 1, 3]) {
      const names = id === 1 ? [] : (/Copy (.*) to the other nodes/.exec(advice)?.[1].split(', ') ?? [])
      for (const name of names) cpSync(file(name), file(name, id))
      await succeed(`node may-stop ${id} --wait 60`)
      await stop(id, 'SIGTERM')
      await start(id)
      const count = acknowledged.length
      await eventually(() => assert.ok(acknowledged.length > count))
    }
  }
  await Promise.all([write(), rotate().finally(() => (isRotating = false))])
}

test('an expiring authority is reported, and is rotated with the password while a client writes', {
  timeout: 600_000
}, async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() - 822 * DAY_MS })
  new CertificateFolder(file(''))
  t.mock.timers.reset()
  assert.match(await start(1), /WARN.*certificate authority .* expires on/)
  for (const id of [2, 3]) {
    cpSync(file(''), file('', id), { recursive: true })
    await start(id)
  }
  assert.match((await run('doctor')).text, /certificate-expiry.*odradek certs rotate/s)
  assert.equal(await readDaysLeft(), 3)

  await succeed('topic create orders --partitions 1')
  await succeed('cluster replicas 3 --min-isr 2')
  const oldAdmin = readAdmin()
  const acknowledged: string[] = []
  for (const step of ['add', 'switch', 'retire']) await rotateWhileWriting(step, acknowledged)

  assert.deepEqual(
    (await succeed('consume orders --from-beginning --exit-at-end -o value')).trim().split('\n'),
    acknowledged
  )
  assert.doesNotMatch((await run('doctor')).text, /certificate/)
  assert.equal(await readDaysLeft(), 825)
  await succeed('cluster events')
  for (const broker of brokers) {
    await using oldPassword = new Kafka({ brokers: broker, ...oldAdmin })
    await assert.rejects(oldPassword.admin().describeCluster(), { code: 'SASL_AUTHENTICATION_FAILED' })
  }
  assert.ok(!readFileSync(file('ca.pem', 3), 'utf8').includes(readFileSync(join(cwd, 'before-add.pem'), 'utf8')))
})
