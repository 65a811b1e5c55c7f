// ZooKeeper services in processes of their own, Apache's and ours, and Apache Kafka 3.9 on them.
import { type ChildProcess, spawn } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Kafka } from '@odradek/client'
import { freePorts, freePortWithQuorum } from '@odradek/testkit/ports'
import { createNodeWorld } from '@odradek/world/node'
import { ZooKeeperClient } from '@odradek/zookeeper/client'
import { freePort, temporaryDir } from './brokers.ts'
import { kafka21ClassPath, kafka28ClassPath, lightJava, repositoryRoot, zooKeeperClassPath } from './toolchains.ts'

export type ServiceKind = 'odradek' | 'apache'

/** A process that is ended with the test, and its folder with it. */
export class Server implements AsyncDisposable {
  readonly port: number
  readonly folder: string
  readonly #program: string
  readonly #args: readonly string[]
  #child: ChildProcess | undefined
  #exit: Promise<void> = Promise.resolve()
  output = ''

  constructor(port: number, folder: string, program: string, args: readonly string[]) {
    this.port = port
    this.folder = folder
    this.#program = program
    this.#args = args
  }

  get pid(): number {
    return this.#child?.pid ?? -1
  }

  /** Resolves when `isReady` returns true. */
  async start(isReady: () => Promise<boolean>): Promise<void> {
    const child = spawn(this.#program, this.#args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#child = child
    this.output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        this.output += chunk.toString()
      })
    }
    let hasEnded = false
    this.#exit = new Promise((resolve) => {
      child.once('close', () => {
        hasEnded = true
        resolve()
      })
    })
    const deadline = performance.now() + 180_000
    while (!(await isReady())) {
      if (hasEnded || performance.now() > deadline) {
        await this.stop('SIGKILL')
        throw new Error(`${this.#program} did not start:\n${this.output.slice(-4000)}`)
      }
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#child?.kill(signal)
    await this.#exit
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL')
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** Apache ZooKeeper takes this interval only as a system property, and waits a minute without it. */
const CONTAINER_CHECK_MS = 200
const java = ['-Xmx512m', ...lightJava]

/** The flags and class path of programs of Kafka 3.9, which write their log to `stdout` or nowhere. */
export function kafka39(logs: 'stdout' | 'none', more: readonly string[] = []): string[] {
  return javaArguments(logs, [zooKeeperClassPath(), ...more])
}

function javaArguments(
  logs: 'stdout' | 'none',
  classPath: readonly string[],
  flags: readonly string[] = java
): string[] {
  const file = join(repositoryRoot, 'test/support/java', `log4j-${logs}.properties`)
  return [...flags, `-Dlog4j.configuration=file:${file}`, '-cp', classPath.join(':')]
}

export async function startZooKeeper(
  kind: ServiceKind,
  { javaFlags = java, bin = join(repositoryRoot, 'packages/programs/cli/bin') } = {}
): Promise<Server> {
  const port = await freePort()
  const folder = temporaryDir('zookeeper')
  const file = join(folder, 'zookeeper.properties')
  const settings = {
    dataDir: join(folder, 'data'),
    clientPort: port,
    maxClientCnxns: 0,
    'admin.enableServer': false,
    '4lw.commands.whitelist': '*',
    extendedTypesEnabled: true,
    'znode.container.checkIntervalMs': CONTAINER_CHECK_MS
  }
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join('')
  )
  const isApache = kind === 'apache'
  const args = isApache
    ? [
        ...javaArguments('none', [zooKeeperClassPath()], javaFlags),
        `-Dznode.container.checkIntervalMs=${CONTAINER_CHECK_MS}`,
        'org.apache.zookeeper.server.quorum.QuorumPeerMain',
        file
      ]
    : [join(bin, 'zookeeper-server-start.mjs'), file]
  const server = new Server(port, folder, isApache ? 'java' : process.execPath, args)
  await server.start(() => isServing(port))
  return server
}

/** Three of our servers. */
export async function startEnsemble(): Promise<Server[]> {
  const ports = await freePorts(9)
  const members = [0, 1, 2]
    .map((index) => `server.${index + 1}=127.0.0.1:${ports[3 + index]}:${ports[6 + index]}\n`)
    .join('')
  const servers = [0, 1, 2].map((index) => {
    const folder = temporaryDir(`zookeeper-${index + 1}`)
    const file = join(folder, 'zookeeper.properties')
    writeFileSync(join(folder, 'myid'), String(index + 1))
    writeFileSync(file, `dataDir=${folder}\nclientPort=${ports[index]}\nmaxClientCnxns=0\n${members}`)
    return new Server(ports[index], folder, process.execPath, [
      join(repositoryRoot, 'packages/programs/cli/bin/zookeeper-server-start.mjs'),
      file
    ])
  })
  await Promise.all(servers.map((server) => server.start(() => isServing(server.port))))
  return servers
}

/** `standalone`, `leader` or `follower`; undefined while the service does not serve. */
export function modeOf(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    let response = ''
    const socket = connect({ host: '127.0.0.1', port }, () => socket.write('srvr'))
    // Apache ZooKeeper can leave a connection unanswered that it accepts in the middle of its start.
    socket.setTimeout(2_000, () => socket.destroy())
    socket.on('data', (bytes: Buffer) => {
      response += bytes
    })
    socket.on('error', () => undefined)
    socket.once('close', () => resolve(/Mode: (\w+)/.exec(response)?.[1]))
  })
}

export const isServing = async (port: number): Promise<boolean> => (await modeOf(port)) !== undefined

/** A release of Apache Kafka, or ours. */
export type OldBrokerKind = '2.1' | '2.8' | '3.9' | 'odradek'

/** A broker with `broker.id` and `zookeeper.connect`, for {@link startOldBroker}. */
export async function oldBroker(
  kind: OldBrokerKind,
  zooKeeper: string,
  overrides: Readonly<Record<string, string>> = {}
): Promise<Server> {
  const port = await freePortWithQuorum()
  const folder = temporaryDir('old-broker')
  const file = join(folder, 'server.properties')
  const settings = {
    'broker.id': 0,
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    'log.dirs': join(folder, 'logs'),
    'zookeeper.connect': zooKeeper,
    'zookeeper.session.timeout.ms': 18_000,
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 3,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'group.initial.rebalance.delay.ms': 0,
    ...overrides
  }
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join('')
  )
  if (kind === 'odradek')
    return new Server(port, folder, process.execPath, [
      join(repositoryRoot, 'packages/programs/cli/bin/kafka-server-start.mjs'),
      file
    ])
  const classPath = { '2.1': kafka21ClassPath, '2.8': kafka28ClassPath, '3.9': zooKeeperClassPath }[kind]()
  return new Server(port, folder, 'java', [...javaArguments('stdout', [classPath]), 'kafka.Kafka', file])
}

export async function startOldBroker(server: Server): Promise<Server> {
  await server.start(async () => server.output.includes('started (kafka.server.KafkaServer)'))
  return server
}

/** Reads a znode in a session of its own, so that a restart of the service does not matter. */
export async function znodeAt(
  servers: string,
  path: string
): Promise<{ json: Record<string, unknown>; children: string[] }> {
  const client = await ZooKeeperClient.connect({ world: createNodeWorld({ logLevel: 'OFF' }), servers })
  try {
    return {
      json: JSON.parse((await client.getData(path)).data?.toString() || '{}'),
      children: (await client.getChildren(path)).children
    }
  } finally {
    await client.close()
  }
}

/** The values of a topic, read until `last` has come. */
export async function valuesUntil(kafka: Kafka, topic: string, last: string): Promise<string[]> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic, partition: 0 }])
  const values: string[] = []
  const deadline = performance.now() + 90_000
  while (!values.includes(last) && performance.now() < deadline)
    for (const { rawValue } of await consumer.poll(500)) values.push(String(rawValue))
  return values
}
