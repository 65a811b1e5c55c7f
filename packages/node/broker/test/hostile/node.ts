// A node with passwords, ACLs, /metrics and a bystander that produces and consumes. The bystander shares the node's
// thread, so that its waits are measured in the node's CPU time, whatever else the machine does. Each message of the
// parent is answered with a `Report`.
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { writeHeapSnapshot } from 'node:v8'
import { ErrorCode } from '@odradek/protocol'
import { makeCertificate } from '@odradek/security'
import { createMemoryDisk } from '@odradek/world/node'
import { batchOf, createTopic, fetchOne, produce, startBroker } from '../support/test-broker.ts'
import { logIn } from './log-in.ts'

/** `open`: without an authorizer. */
export type NodeKind = 'usual' | 'open'

export interface Report {
  readonly port: number
  readonly controllerPort: number
  readonly tlsPort: number
  readonly metricsPort: number
  /** The longest turn of the event loop since the last report, in CPU time. */
  readonly turnMs: number
  /** The bystander's longest wait for one response since the last report, in CPU time. */
  readonly waitMs: number
  /** The CPU time of a constant amount of work, which shows how slow the machine is. */
  readonly calibrationMs: number
  /** After a full collection if the message was `collect`. Buffers do not include the content of the disk. */
  readonly heapBytes: number
  readonly bufferBytes: number
  readonly loggedBytes: number
  readonly errors: readonly string[]
}

const MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const USERS = ['admin', 'bystander', 'nobody', 'few', 'operator'].map((name) => `user_${name}="secret"`).join(' ')
const JAAS = `${MODULE} username="admin" password="secret" ${USERS};`

const certificate = makeCertificate({
  commonName: 'node',
  hosts: ['127.0.0.1'],
  keyPair: generateKeyPairSync('rsa', { modulusLength: 2048 }),
  serial: randomBytes(16),
  notBeforeMs: Date.now() - 86_400_000,
  notAfterMs: Date.now() + 86_400_000
})

const kind = process.argv[2] as NodeKind
const disk = createMemoryDisk()
const broker = await startBroker({
  disk,
  overrides: {
    listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0,SSL://127.0.0.1:0',
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,SSL:SSL',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': certificate.key,
    'ssl.keystore.certificate.chain': certificate.certificate,
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': JAAS,
    'listener.name.controller.plain.sasl.jaas.config': JAAS,
    'authorizer.class.name': kind === 'open' ? '' : 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    // Without an authorizer anybody may create topics, which have no limit.
    'auto.create.topics.enable': `${kind !== 'open'}`,
    'super.users': 'User:admin;User:bystander',
    'delegation.token.secret.key': 'secret',
    'group.initial.rebalance.delay.ms': '0',
    'odradek.audit.log': '/audit.log',
    'odradek.metrics.listener': '127.0.0.1:0'
  }
})

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

function calibrationMs(): number {
  const before = cpuMs()
  let hash = 0
  for (let index = 0; index < 2_000_000; index++) hash = (Math.imul(hash, 31) + index) | 0
  return cpuMs() - before + (hash === 0.5 ? 1 : 0)
}

let waitMs = 0
let sinceMs = Number.POSITIVE_INFINITY

let turnMs = 0
let turnStartMs = cpuMs()

function endTurn(): void {
  turnMs = Math.max(turnMs, cpuMs() - turnStartMs)
  turnStartMs = cpuMs()
}

async function timed<T>(response: Promise<T>): Promise<T> {
  sinceMs = cpuMs()
  const value = await response
  waitMs = Math.max(waitMs, cpuMs() - sinceMs)
  return value
}

async function bystand(): Promise<never> {
  const client = await logIn(broker.port, 'bystander')
  await createTopic(client, 'bystander')
  for (;;) {
    const { errorCode, baseOffset } = await timed(produce(client, 'bystander', batchOf('x')))
    const fetched = await timed(fetchOne(client, 'bystander', baseOffset))
    if (errorCode !== ErrorCode.NONE || !fetched.records?.length) throw new Error('the bystander was refused')
    await timed(setTimeout(10))
  }
}

function report(message?: unknown): Report {
  endTurn()
  const lines = broker.lines.splice(0)
  const found = {
    port: broker.port,
    controllerPort: broker.controllerPort,
    tlsPort: broker.server.listeners.findLast(({ isController }) => !isController)?.port ?? 0,
    turnMs,
    metricsPort: broker.server.metricsPort ?? 0,
    waitMs: Math.max(waitMs, cpuMs() - sinceMs),
    calibrationMs: calibrationMs(),
    loggedBytes: lines.reduce((sum, line) => sum + line.length, 0),
    errors: [
      ...lines.filter((line) => /^\S+ \S+ (ERROR|FATAL) /.test(line) && !line.includes('max.message.bytes')),
      ...broker.halted
    ].map((line) => String(line).slice(0, 600))
  }
  lines.length = 0
  if (message === 'collect') for (let round = 0; round < 2; round++) globalThis.gc?.()
  if (message === 'collect' && process.env.FUZZ_SNAPSHOT) writeHeapSnapshot(process.env.FUZZ_SNAPSHOT)
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  waitMs = turnMs = 0
  sinceMs = turnStartMs = cpuMs()
  return { ...found, heapBytes: heapUsed, bufferBytes: arrayBuffers - disk.usedBytes }
}

void bystand()
setInterval(endTurn, 1)
process.on('message', (message) => process.send?.(report(message)))
process.on('disconnect', () => process.exit(0))
process.send?.(report())
