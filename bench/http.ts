// npm run bench -- --part http [--only follow|send|return] [--followers N] [--seconds N] [--rounds N]
//                              [--users N] [--records N] [--replay QUERY]
//
// The HTTP service of a node under three loads, each with signed tokens: many followers of one topic, each with its own
// key; single sends, compared with a server that only parses the body; and users who return behind a backlog, while
// others follow and one sends maximum-size bodies. The load uses plain sockets, which cost least.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { atMost } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { type Grant, generateTokenKeys, KafkaHttp, signToken } from '../packages/odradek/src/http/index.ts'
import { cpuSeconds, median, processTree } from './support.ts'

const RECORDS_PER_SECOND = 1000
const SEND_CONNECTIONS = 64
const WARM_UP_SECONDS = 5
const ONLINE_USERS = 200
const RETURN_SECONDS = 5
const BODY_BYTES_MAX = 4 << 20
const VALUE = 'x'.repeat(100)

const { values: options } = parseArgs({
  options: {
    only: { type: 'string' },
    followers: { type: 'string', default: '5000' },
    seconds: { type: 'string', default: '60' },
    users: { type: 'string', default: '1000' },
    records: { type: 'string', default: '1000000' },
    replay: { type: 'string', multiple: true, default: ['partitions=key&maxReplay=10000', 'partitions=key'] },
    rounds: { type: 'string', default: '5' }
  }
})
const keys = await generateTokenKeys()
const sign = (subject: string, grant: Grant) =>
  signToken(keys.privateKey, { subject, allow: [grant], expiresInMs: 3_600_000 })

/** Resolves when the program has printed the pattern, with its groups. */
async function start(running: AsyncDisposableStack, args: readonly string[], pattern: RegExp) {
  const child = spawn(process.execPath, args, {
    cwd: join(import.meta.dirname, '..'),
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const closed = once(child, 'close')
  running.defer(async () => void (child.kill() && (await closed)))

  let output = ''
  child.stdout.on('data', (text) => {
    output += text
  })
  while (!pattern.test(output)) {
    assert.equal(child.exitCode, null, output)
    await setTimeout(50)
  }
  return { pid: Number(child.pid), groups: (pattern.exec(output) ?? []).slice(1) }
}

function findService(nodePid: number): number {
  const found = processTree(nodePid).find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('rest-process')
  )
  return found ?? assert.fail('The service has no process')
}

const signReader = (key: string) => sign(key, { topic: 'followed', verbs: ['read'], key })
const readPeakMegabytes = (pid: number) =>
  Math.round(Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024)
const countReadBytes = (pid: number) => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])

function formatLatencies(latenciesMs: readonly number[]): string {
  const sorted = latenciesMs.toSorted((a, b) => a - b)
  const [p50, p99, max] = [0.5, 0.99, 1].map((share) => sorted[Math.ceil(share * sorted.length) - 1].toFixed(1))
  return `p50 ${p50} ms, p99 ${p99} ms, max ${max} ms`
}

async function follow(port: number, token: string, query: string, onText: (text: string) => void): Promise<Socket> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1').on('data', onText)
  socket.write(
    `GET /api/topics/followed/events?${query} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\n\r\n`
  )
  assert.match((await once(socket, 'data'))[0], /^HTTP\/1.1 200/)
  return socket
}

async function measureFollowers(kafka: Kafka, nodePid: number, port: number): Promise<void> {
  const [count, seconds] = [Number(options.followers), Number(options.seconds)]
  const latenciesMs: number[] = []
  const sockets: Socket[] = []

  await atMost(100, [...Array(count).keys()], async (user) => {
    const socket = await follow(port, await signReader(`user-${user}`), '', (text) => {
      for (const [, key, sentAtMs] of text.matchAll(/"key":"user-(\d+)","value":"([\d.]+) /g)) {
        assert.equal(Number(key), user)
        latenciesMs.push(performance.now() - Number(sentAtMs))
      }
    })
    sockets.push(socket)
  })

  const service = findService(nodePid)
  const [producer, cpuBefore, startMs] = [kafka.producer(), cpuSeconds(service), performance.now()]
  const total = (WARM_UP_SECONDS + seconds) * RECORDS_PER_SECOND
  for (let sent = 0; sent < total; await setTimeout(1)) {
    // A record counts from the time at which it was due, so that a stalled sender hides no delay.
    const dueMs = () => startMs + (sent * 1000) / RECORDS_PER_SECOND
    for (; sent < total && dueMs() <= performance.now(); sent++)
      void producer.send('followed', { key: `user-${sent % count}`, value: `${dueMs()} ${VALUE}` })
  }
  await setTimeout(2000)
  assert.equal(latenciesMs.length, total)

  const cores = (cpuSeconds(service) - cpuBefore) / (WARM_UP_SECONDS + seconds)
  console.log(
    `${count} followers: ${formatLatencies(latenciesMs.slice(WARM_UP_SECONDS * RECORDS_PER_SECOND))}, peak ${readPeakMegabytes(service)} MB, ${cores.toFixed(2)} cores`
  )
  for (const socket of sockets) socket.destroy()
}

/** The bodies that cost most to parse and to store. Building them blocks this process, so it precedes the measurement. */
function createLargeBodies(): Buffer[] {
  return [
    `{"valueJson":[${'1,'.repeat(BODY_BYTES_MAX / 2 - 10)}1]}`,
    JSON.stringify({ records: Array(10_000).fill({ value: 'x'.repeat(400) }) })
  ].map((text) => Buffer.from(text))
}

/** Sends the bodies in rotation, back to back. `fetch` would copy each body, and delay the measured followers. */
async function sendLargeBodies(port: number, bodies: readonly Buffer[], signal: AbortSignal) {
  const token = await sign('bulk', { topic: 'sent', verbs: ['send'] })
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const statuses: number[] = []
  let bytes = 0
  while (!signal.aborted) {
    const body = bodies[statuses.length % bodies.length]
    const sent = request(`http://127.0.0.1:${port}/api/topics/sent/records`, { method: 'POST', headers }).end(body)
    const [response] = await once(sent, 'response')
    await once(response.resume(), 'end')
    statuses.push(response.statusCode)
    bytes += body.length
  }
  return { bytes, statuses }
}

/**
 * Connects the online users. The returned function sends each a record per second until the signal aborts. It returns
 * the latencies until delivery, and until the broker's acknowledgement, which excludes the service.
 */
async function followOnline(running: AsyncDisposableStack, kafka: Kafka, port: number) {
  const latenciesMs: number[] = []
  await atMost(20, [...Array(ONLINE_USERS).keys()], async (user) => {
    const socket = await follow(port, await signReader(`online-${user}`), options.replay[0], (text) => {
      for (const [, dueMs] of text.matchAll(/"value":"([\d.]+)"/g)) latenciesMs.push(performance.now() - Number(dueMs))
    })
    running.defer(() => void socket.destroy())
  })

  const producer = kafka.producer()
  return async (signal: AbortSignal) => {
    const acknowledgedMs: number[] = []
    let sent = 0
    const send = async (dueMs: number): Promise<void> => {
      await producer.send('followed', { key: `online-${sent++ % ONLINE_USERS}`, value: String(dueMs) })
      acknowledgedMs.push(performance.now() - dueMs)
    }
    for (let dueMs = performance.now(); !signal.aborted; await setTimeout(1)) {
      for (; dueMs <= performance.now(); dueMs += 1000 / ONLINE_USERS) void send(dueMs)
    }
    for (let round = 0; round < 100 && latenciesMs.length < sent; round++) await setTimeout(50)
    assert.equal(latenciesMs.length, sent)
    return { deliveredMs: latenciesMs.splice(0), acknowledgedMs }
  }
}

async function measureReturns(
  running: AsyncDisposableStack,
  kafka: Kafka,
  nodePid: number,
  port: number
): Promise<void> {
  const users = Array.from({ length: Number(options.users) }, (_, user) => `user-${user}`)
  const tokens = await Promise.all(users.map(signReader))
  // Readers of another isolation level share nothing, so the measured ones start with a cold cache.
  const client = new KafkaHttp({ url: `http://127.0.0.1:${port}`, token: tokens[0] })
  const { cursor } = await client.read('followed', { isolation: 'read_uncommitted' })

  // Each user has one record somewhere in the backlog, and one at its end.
  const producer = kafka.producer()
  const share = Math.ceil(Number(options.records) / users.length)
  let topicBytes = 0
  for (const [index, user] of users.entries()) {
    const records = Array.from({ length: share }, (_, at) => ({
      key: at === 0 ? user : `other-${(index * share + at) % 100_000}`,
      value: VALUE
    }))
    topicBytes += records.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    await producer.sendBatch('followed', records)
  }
  await producer.sendBatch(
    'followed',
    users.map((key) => ({ key, value: 'last' }))
  )

  const bodies = createLargeBodies()
  const sendOnline = await followOnline(running, kafka, port)
  await sendOnline(AbortSignal.timeout(2000))
  const service = findService(nodePid)
  for (const query of options.replay) {
    const [done, bytesBefore, startMs] = [new AbortController(), countReadBytes(service), performance.now()]
    const load = Promise.all([sendOnline(done.signal), sendLargeBodies(port, bodies, done.signal)])
    const comeBack = (token: string, index: number) =>
      setTimeout((index * RETURN_SECONDS * 1000) / users.length).then(() =>
        catchUp(running, port, token, `cursor=${cursor}&${query}`)
      )
    const gaps = (await Promise.all(tokens.map(comeBack))).filter((outcome) => outcome === 'gap').length
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
    done.abort()

    const [{ deliveredMs, acknowledgedMs }, { bytes, statuses }] = await load
    const [read, size] = [countReadBytes(service) - bytesBefore - bytes, topicBytes].map((each) =>
      (each / 1e6).toFixed(0)
    )
    console.log(`${query}: ${users.length} users returned in ${seconds} s, ${gaps} with a gap`)
    console.log(`  read ${read} MB for ${size} MB of keys and values, peak ${readPeakMegabytes(service)} MB`)
    console.log(
      `  online: ${formatLatencies(deliveredMs)}, beside ${statuses.length} large bodies (${[...new Set(statuses)]})`
    )
    console.log(`  until the broker's acknowledgement: ${formatLatencies(acknowledgedMs)}`)
  }
}

async function catchUp(
  running: AsyncDisposableStack,
  port: number,
  token: string,
  query: string
): Promise<'gap' | 'complete'> {
  let received = ''
  const socket = await follow(port, token, query, (text) => {
    received += text
  })
  running.defer(() => void socket.destroy())
  while (!/event: (gap|end)|"value":"last"/.test(received)) await once(socket, 'data')
  if (received.includes('event: gap')) return 'gap'
  assert.equal(received.match(/"type":"record"/g)?.length, 2, received)
  return 'complete'
}

/** Each connection sends its next request when it has the response. Resolves with the number of responses. */
async function sendFor(seconds: number, port: number, request: string): Promise<number> {
  const endMs = performance.now() + seconds * 1000
  let count = 0
  const run = async (): Promise<void> => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }).setEncoding('latin1')
    socket.on('data', (text: string) => {
      assert.ok(text.startsWith('HTTP/1.1 200') && text.endsWith('}'), text)
      count++
      if (performance.now() < endMs) socket.write(request)
      else socket.destroy()
    })
    socket.write(request)
    await once(socket, 'close')
  }
  await Promise.all(Array.from({ length: SEND_CONNECTIONS }, run))
  return count
}

async function measureSends(running: AsyncDisposableStack, nodePid: number, port: number): Promise<void> {
  const bare = await start(running, ['bench/clients/bare-http.ts'], /:(\d+)\n/)
  const token = await sign('function', { topic: 'sent', verbs: ['send'] })
  const body = JSON.stringify({ key: 'user-1', value: VALUE })
  const headers = `Host: localhost\r\nAuthorization: Bearer ${token}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`
  const request = `POST /api/topics/sent/records HTTP/1.1\r\n${headers}\r\n\r\n${body}`

  const ports = [Number(bare.groups[0]), port]
  for (const each of ports) await sendFor(WARM_UP_SECONDS, each, request)
  const servers = [bare.pid, findService(nodePid)].map((pid, at) => ({
    pid,
    port: ports[at],
    rates: [] as number[],
    micros: [] as number[]
  }))
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { pid, port, rates, micros } of servers) {
      const cpuBefore = cpuSeconds(pid)
      const count = await sendFor(3, port, request)
      rates.push(Math.round(count / 3))
      micros.push(((cpuSeconds(pid) - cpuBefore) * 1e6) / count)
    }
  }

  for (const [at, { rates, micros }] of servers.entries())
    console.log(
      `${['bare', 'service'][at]}: ${median(rates)} a second (${rates.join(', ')}), ${median(micros).toFixed(0)} µs of CPU each`
    )
  console.log(`ratio: ${(median(servers[1].rates) / median(servers[0].rates)).toFixed(2)}`)
}

for (const load of options.only === undefined ? ['follow', 'send', 'return'] : [options.only]) {
  await using running = new AsyncDisposableStack()
  const data = mkdtempSync(join(tmpdir(), 'odradek-bench-'))
  running.defer(() => rmSync(data, { recursive: true }))
  const settings = ['--port', '0', '--data', data, '--override', `odradek.http.token.key.app=${keys.publicKey}`]
  const node = await start(
    running,
    ['packages/odradek/bin/odradek.mjs', 'start', '--http', ...settings],
    /((?:localhost|127\.0\.0\.1):\d+).*HTTP service +\S+:(\d+)/s
  )

  const kafka = running.use(new Kafka({ brokers: node.groups[0] }))
  await kafka.admin().createTopics(['followed', 'sent'].map((name) => ({ name, numPartitions: 6 })))
  if (load === 'follow') await measureFollowers(kafka, node.pid, Number(node.groups[1]))
  else if (load === 'return') await measureReturns(running, kafka, node.pid, Number(node.groups[1]))
  else await measureSends(running, node.pid, Number(node.groups[1]))
}
