// Controllers that make up one metadata quorum, each in a process of its own: one of Apache Kafka may halt its JVM when
// it is stopped.
import { type ChildProcess, spawn } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type BrokerKind, formatStorage, freePort, interopClusterId, temporaryDir } from './brokers.ts'
import { kafkaClassPath, quickJava, repositoryRoot } from './toolchains.ts'

interface Controller {
  readonly id: number
  readonly kind: BrokerKind
  readonly port: number
  readonly file: string
  readonly dataDir: string
  process?: ChildProcess
}

export interface ControllersOptions {
  /**
   * The first one begins the quorum alone; Odradek's others join it by themselves, and those of Apache Kafka when they
   * are added.
   */
  readonly isDynamic?: boolean
  /** Odradek's controllers join the quorum by themselves. Default: true. */
  readonly joinsByItself?: boolean
  /** More options of kafka-storage format. */
  readonly format?: readonly string[]
  /** More properties of each controller. */
  readonly overrides?: Readonly<Record<string, string>>
  /** The jars of Apache Kafka. Default: kafkaClassPath(). */
  readonly classPath?: string
}

const LINES_MAX = 40
const SHUTDOWN_MS = 10_000

const command = (name: string): string => join(repositoryRoot, 'node_modules/.bin', name)

export class Controllers implements AsyncDisposable {
  readonly #folder = temporaryDir('quorum')
  readonly #controllers: Controller[] = []
  #classPath: string | undefined
  /** The last lines of each process. */
  readonly #lines = new Map<string, string[]>()

  /** The implementation of node 1, 2, … is in `kinds`. */
  static async start(
    kinds: readonly BrokerKind[],
    { isDynamic = false, joinsByItself = true, format: more = [], overrides, classPath }: ControllersOptions = {}
  ): Promise<Controllers> {
    const quorum = new Controllers()
    quorum.#classPath = classPath
    const ports = await Promise.all(kinds.map(() => freePort()))
    const controllers: Record<string, string> = isDynamic
      ? { 'controller.quorum.bootstrap.servers': ports.map((port) => `localhost:${port}`).join(',') }
      : { 'controller.quorum.voters': ports.map((port, index) => `${index + 1}@localhost:${port}`).join(',') }
    for (const [index, kind] of kinds.entries()) {
      const joins: Record<string, string> =
        isDynamic && joinsByItself && kind === 'odradek' && index > 0
          ? { 'controller.quorum.auto.join.enable': 'true' }
          : {}
      const format = !isDynamic ? [] : index === 0 ? ['--standalone'] : ['--no-initial-controllers']
      await quorum.#format({ id: index + 1, kind, port: ports[index] }, { ...controllers, ...joins, ...overrides }, [
        ...format,
        ...more
      ])
    }
    for (const id of quorum.ids) quorum.start(id)
    return quorum
  }

  get ids(): readonly number[] {
    return this.#controllers.map(({ id }) => id)
  }

  get bootstrapControllers(): string {
    return this.#controllers.map(({ port }) => `localhost:${port}`).join(',')
  }

  /** The path of the node's properties file. */
  fileOf(id: number): string {
    return this.#of(id).file
  }

  /** As a voter of a dynamic quorum: the arguments of addRaftVoter. */
  voter(id: number): [id: number, directoryId: string, endpoints: { listener: string; host: string; port: number }[]] {
    const { port, dataDir } = this.#of(id)
    const [, directoryId] = /^directory\.id=(.*)$/m.exec(readFileSync(join(dataDir, 'meta.properties'), 'utf8')) ?? []
    if (directoryId === undefined) throw new Error(`the directory of controller ${id} has no id`)
    return [id, directoryId.replaceAll('\\', ''), [{ listener: 'CONTROLLER', host: 'localhost', port }]]
  }

  /** The last output of each process. */
  output(): string {
    return Array.from(this.#lines, ([name, lines]) => `---- ${name}\n${lines.join('\n')}\n`).join('')
  }

  /** Starts a controller again after {@link stop}. */
  start(id: number): void {
    const controller = this.#of(id)
    const [program, ...args] = controller.kind === 'apache' ? this.#java() : [command('kafka-server-start')]
    controller.process = this.#spawn(`node ${id} (${controller.kind})`, program, [...args, controller.file])
  }

  /** Kills a controller of Odradek. One of Apache Kafka is shut down, so that the others get its resignation. */
  async stop(id: number): Promise<void> {
    const { kind, process } = this.#of(id)
    await ended(process, kind === 'apache' ? 'SIGTERM' : 'SIGKILL')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#controllers.map(({ process }) => ended(process, 'SIGKILL')))
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #format(
    { id, kind, port }: Pick<Controller, 'id' | 'kind' | 'port'>,
    quorum: Record<string, string>,
    options: readonly string[]
  ): Promise<void> {
    const file = join(this.#folder, `${id}.properties`)
    const dataDir = join(this.#folder, `data-${id}`)
    const properties = {
      'process.roles': 'controller',
      'node.id': id,
      ...quorum,
      listeners: `CONTROLLER://localhost:${port}`,
      'controller.listener.names': 'CONTROLLER',
      'log.dirs': dataDir
    }
    writeFileSync(
      file,
      Object.entries(properties)
        .map(([key, value]) => `${key}=${value}\n`)
        .join('')
    )
    const args = ['format', '--cluster-id', interopClusterId, '--config', file, ...options]
    await formatStorage({ program: command('kafka-storage'), args })
    this.#controllers.push({ id, kind, port, file, dataDir })
  }

  #java(): string[] {
    const classPath = this.#classPath ?? kafkaClassPath()
    return ['java', '-Xmx256m', ...quickJava(classPath), '-cp', classPath, 'kafka.Kafka']
  }

  #spawn(name: string, program: string, args: readonly string[]): ChildProcess {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'] })
    const lines: string[] = []
    this.#lines.set(name, lines)
    const keep = (line: string): void => {
      lines.push(line.slice(0, 300))
      if (lines.length > LINES_MAX) lines.shift()
    }
    for (const stream of [child.stdout, child.stderr]) createInterface(stream).on('line', keep)
    return child
  }

  #of(id: number): Controller {
    const controller = this.#controllers.find((other) => other.id === id)
    if (controller === undefined) throw new Error(`there is no controller ${id}`)
    return controller
  }
}

async function ended(child: ChildProcess | undefined, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  const end = new Promise((resolve) => child.once('exit', resolve))
  const timer = setTimeout(() => child.kill('SIGKILL'), SHUTDOWN_MS)
  child.kill(signal)
  await end
  clearTimeout(timer)
}
