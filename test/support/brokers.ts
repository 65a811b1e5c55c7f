// Starts a broker as users do, in its own process, on a free loopback port: Odradek by its command, or Apache
// Kafka from its published jars (the judge: ODRADEK_INTEROP_BROKER=apache runs the same tests against it).

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { freePort } from '@odradek/testkit/ports'
import { kafkaClassPath, quickJava, repositoryRoot, usesKafka43 } from './toolchains.ts'

export type BrokerKind = 'odradek' | 'apache'

export interface BrokerProcess extends AsyncDisposable {
  readonly kind: BrokerKind
  readonly bootstrapServers: string
  readonly port: number
  readonly controllerPort: number
  readonly dataDir: string
  readonly pid: number
  readonly exited: boolean
  /** Standard output and error so far. */
  output(): string
  /** SIGTERM and wait: a clean stop. Resolves to the exit code. */
  stop(): Promise<number | null>
  /** SIGKILL and wait. */
  kill(): Promise<void>
}

export interface BrokerOptions {
  kind?: BrokerKind
  /** Kept across restarts; a folder of its own is made (and removed at the end) when absent. */
  dataDir?: string
  port?: number
  overrides?: Record<string, string>
  /** More options of kafka-storage format. */
  format?: readonly string[]
  /** Additional listeners on localhost, by name. */
  listeners?: Record<string, { port: number; protocol: string }>
  /** The class path of Java, with plugins: default kafkaClassPath(). */
  classPath?: string
  /** The folder of Odradek's package, or of a checkout. Default: ODRADEK_PACKAGE, or else the checkout. */
  builtPackage?: string
  /** The flags of Java: the default ones reduce the start time and the speed. */
  javaFlags?: readonly string[]
  /** The words of KAFKA_OPTS, such as `-Dname=value`. */
  kafkaOptions?: readonly string[]
  /** More variables for the environment of Odradek's process. */
  env?: Record<string, string>
  /** Time to the first accepted connection, ms. */
  startTimeoutMs?: number
  /** The pause between two tries of the port; 20 ms by default. */
  pollMs?: number
  /** Called right before the process is started. */
  onSpawn?: () => void
}

/** The flags of Java with which an operator runs a broker, for measurements. */
export const serverJavaFlags: readonly string[] = ['-Xmx1g', '-Xms1g', '-XX:+UseG1GC']

/** Broker settings with which a killed broker is fenced, and may register again, after 4 seconds in place of 9. */
export const shortBrokerSessions = { 'broker.session.timeout.ms': '4000', 'broker.heartbeat.interval.ms': '500' }

/**
 * Broker settings with which members of consumer and share groups learn of a new assignment within half a second in
 * place of 5.
 */
export const quickHeartbeats = {
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500',
  'group.share.min.heartbeat.interval.ms': '500',
  'group.share.heartbeat.interval.ms': '500'
}

export const defaultKind: BrokerKind = process.env.ODRADEK_INTEROP_BROKER === 'apache' ? 'apache' : 'odradek'

export { freePort }

function serverProperties(
  port: number,
  controllerPort: number,
  dataDir: string,
  { overrides = {}, listeners = {} }: BrokerOptions
): string {
  const others = Object.entries(listeners)
  const othersAt = others.map(([name, { port }]) => `,${name}://localhost:${port}`).join('')
  const othersMap = others.map(([name, { protocol }]) => `,${name}:${protocol}`).join('')
  const properties: Record<string, string> = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.voters': `1@localhost:${controllerPort}`,
    listeners: `PLAINTEXT://localhost:${port},CONTROLLER://localhost:${controllerPort}${othersAt}`,
    'advertised.listeners': `PLAINTEXT://localhost:${port}${othersAt}`,
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'PLAINTEXT',
    'listener.security.protocol.map': `CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT${othersMap}`,
    'log.dirs': dataDir,
    'offsets.topic.replication.factor': '1',
    'offsets.topic.num.partitions': '8',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'transaction.state.log.num.partitions': '2',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    'share.coordinator.state.topic.num.partitions': '2',
    'group.initial.rebalance.delay.ms': '0',
    // The data is disposable.
    'odradek.durability': 'page-cache',
    ...overrides
  }
  return `${Object.entries(properties)
    .map(([key, value]) => `${key}=${value}`)
    .join('\n')}\n`
}

/** A command of the checkout, or of the built package that ODRADEK_PACKAGE names. */
function command(name: string, args: string[], built = process.env.ODRADEK_PACKAGE): Launch {
  const isCheckout = built === undefined || existsSync(join(built, 'packages'))
  if (isCheckout) return { program: join(built ?? repositoryRoot, 'node_modules/.bin', name), args }
  return { program: process.execPath, args: [join(built, 'lib/bin', `${name}.mjs`), ...args] }
}

export const interopClusterId = '4L6g3nShT-eMCtK--X86sw'

interface Launch {
  program: string
  args: string[]
  env?: Record<string, string>
}

function launches(
  kind: BrokerKind,
  file: string,
  { classPath, javaFlags, kafkaOptions = [], env, builtPackage, format = [] }: BrokerOptions
): { format: Launch; start: Launch } {
  const formatArgs = ['format', '--cluster-id', interopClusterId, '--config', file, '--ignore-formatted', ...format]
  if (kind === 'odradek') {
    const release = usesKafka43() && !format.includes('--release-version') ? ['--release-version', '4.3'] : []
    return {
      format: command('kafka-storage', [...formatArgs, ...release], builtPackage),
      start: {
        ...command('kafka-server-start', [file], builtPackage),
        env: { KAFKA_OPTS: kafkaOptions.join(' '), ...env }
      }
    }
  }
  const onClassPath = ['-cp', classPath ?? kafkaClassPath()]
  const quick = ['-Xmx1g', ...quickJava(onClassPath[1])]
  return {
    format: { program: 'java', args: [...quick, ...onClassPath, 'kafka.tools.StorageTool', ...formatArgs] },
    start: { program: 'java', args: [...(javaFlags ?? quick), ...kafkaOptions, ...onClassPath, 'kafka.Kafka', file] }
  }
}

/** Runs a storage tool. That of the checkout runs in this process, because its startup costs far more than its work. */
export async function formatStorage({ program, args }: Launch): Promise<void> {
  let output = ''
  let status: number | null
  if (program === join(repositoryRoot, 'node_modules/.bin/kafka-storage')) {
    const { main } = await import('../../packages/programs/cli/src/kafka-storage.ts')
    const collect = (text: string) => (output += text)
    status = await main(args, { out: collect, err: collect })
  } else {
    const result = spawnSync(program, args, { encoding: 'utf8' })
    status = result.status
    output = `${result.error?.message ?? ''}${result.stdout}${result.stderr}`
  }
  if (status !== 0) throw new Error(`${program} could not format the storage: ${output}`)
}

async function acceptsConnections(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

class SpawnedBroker implements BrokerProcess {
  readonly kind: BrokerKind
  readonly port: number
  readonly controllerPort: number
  readonly dataDir: string
  readonly #child: ChildProcess
  readonly #exit: Promise<number | null>
  readonly #workDir: string
  #output = ''
  exited = false

  constructor(
    kind: BrokerKind,
    ports: { port: number; controllerPort: number },
    dataDir: string,
    launch: Launch,
    workDir: string
  ) {
    this.kind = kind
    this.port = ports.port
    this.controllerPort = ports.controllerPort
    this.dataDir = dataDir
    this.#workDir = workDir
    this.#child = spawn(launch.program, launch.args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...launch.env }
    })
    // Only whole lines count: a chunk may end within one, and be followed by a chunk of the other stream.
    const collect = (line: string) => {
      if (this.#output.length < 4_000_000) this.#output += `${line}\n`
    }
    for (const stream of [this.#child.stdout, this.#child.stderr])
      if (stream) createInterface(stream).on('line', collect)
    this.#exit = new Promise((resolve) => {
      this.#child.once('error', (error) => {
        this.#output += `${error.message}\n`
        this.exited = true
        resolve(null)
      })
      this.#child.once('exit', (code) => {
        this.exited = true
        resolve(code)
      })
    })
  }

  get bootstrapServers(): string {
    return `localhost:${this.port}`
  }
  get pid(): number {
    return this.#child.pid ?? -1
  }
  output(): string {
    return this.#output
  }

  async stop(): Promise<number | null> {
    if (!this.exited) this.#child.kill('SIGTERM')
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), 60_000)
    try {
      return await this.#exit
    } finally {
      clearTimeout(timer)
    }
  }

  async kill(): Promise<void> {
    if (!this.exited) this.#child.kill('SIGKILL')
    await this.#exit
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A clean stop of Apache Kafka takes seconds, which are wasted on data that is removed next.
    await (this.kind === 'apache' && this.dataDir.startsWith(this.#workDir) ? this.kill() : this.stop())
    rmSync(this.#workDir, { recursive: true, force: true })
  }
}

export function temporaryDir(name: string): string {
  return mkdtempSync(join(tmpdir(), `odradek-${name}-`))
}

/** Formats the folder when it is new, starts the broker and resolves when its port accepts connections. */
export async function startBroker(options: BrokerOptions = {}): Promise<BrokerProcess> {
  const kind = options.kind ?? defaultKind
  const port = options.port ?? (await freePort())
  const controllerPort = await freePort()
  const workDir = temporaryDir('interop')
  const dataDir = options.dataDir ?? join(workDir, 'data')
  mkdirSync(dataDir, { recursive: true })
  const file = join(workDir, `server-${randomUUID()}.properties`)
  writeFileSync(file, serverProperties(port, controllerPort, dataDir, options))
  const { format, start } = launches(kind, file, options)
  const hasOtherDirs = ['log.dirs', 'metadata.log.dir'].some((name) => options.overrides?.[name] !== undefined)
  if (hasOtherDirs || !existsSync(join(dataDir, 'meta.properties'))) await formatStorage(format)
  options.onSpawn?.()
  const broker = new SpawnedBroker(kind, { port, controllerPort }, dataDir, start, workDir)
  const deadline = performance.now() + (options.startTimeoutMs ?? 60_000)
  while (!(await acceptsConnections(port))) {
    if (broker.exited || performance.now() > deadline) {
      await broker.kill()
      throw new Error(`${kind} did not start on port ${port}:\n${broker.output().slice(-4000)}`)
    }
    await new Promise((resolve) => setTimeout(resolve, options.pollMs ?? 20))
  }
  return broker
}
