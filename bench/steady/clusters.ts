// Starts the clusters of the steady benchmark: three brokers or three nodes of the floor, with TLS.
import { execFile, type PromiseWithChild, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type BrokerOptions, type BrokerProcess, freePort } from '../../test/support/brokers.ts'
import { ProcessCluster, type ReplicationListener } from '../../test/support/cluster.ts'
import { issue } from '../../test/support/secured.ts'
import { builtGo } from '../../test/support/toolchains.ts'

export interface Cluster {
  readonly name: string
  readonly pids: readonly number[]
  /** Undefined for the floor, which serves only the live load. */
  readonly brokers?: readonly BrokerProcess[]
  /** See test/support/go/steady for the modes and their arguments. */
  runClient(mode: string, ...numbers: number[]): PromiseWithChild<{ stdout: string }>
  setRoundTrip(ms: number): void
}

interface Links extends Pick<Cluster, 'setRoundTrip'> {
  readonly listeners: readonly ReplicationListener[]
}

const FLOOR = join(import.meta.dirname, 'floor.ts')
const run = promisify(execFile)

export class Clusters implements AsyncDisposable {
  readonly #running = new AsyncDisposableStack()
  readonly #folder = this.#running.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-steady-'))).path
  readonly #certificate = issue(this.#folder, 'broker', { names: 'DNS:localhost' })
  readonly #caFile = join(this.#folder, 'ca.pem')
  readonly #hasRelay: boolean

  /** With `hasRelay`, all replication passes through a relay, so that a warm cluster can change its round-trip time. */
  constructor({ hasRelay }: { hasRelay: boolean }) {
    this.#hasRelay = hasRelay
    writeFileSync(this.#caFile, this.#certificate.cert)
  }

  async startBrokers(name: string, { kind, ...options }: BrokerOptions): Promise<Cluster> {
    const program = builtGo('steady')
    const { listeners, setRoundTrip } = await this.#startLinks()
    const overrides = {
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SSL,REPLICATION:SSL',
      'inter.broker.listener.name': 'REPLICATION',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': this.#certificate.store,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': this.#caFile
    }
    const nodes = listeners.map((replication) => ({ kind, replication }))
    const cluster = this.#running.use(await ProcessCluster.start(nodes, overrides, options))
    const brokers = cluster.ids.map((id) => cluster.node(id))
    return {
      name,
      brokers,
      pids: brokers.map(({ pid }) => pid),
      runClient: (...args) => run(program, [cluster.bootstrapServers, this.#caFile, ...args.map(String)]),
      setRoundTrip
    }
  }

  async startFloor(): Promise<Cluster> {
    const { listeners, setRoundTrip } = await this.#startLinks()
    const { store } = this.#certificate
    const nodes = listeners.map(({ port }, index) => {
      const others = listeners.toSpliced(index, 1).map(({ advertisedPort }) => advertisedPort)
      return this.#spawn(process.execPath, [FLOOR, 'node', store, [port, ...others].join(), this.#folder])
    })
    await Promise.all(nodes.map(({ stdout }) => once(stdout, 'data')))
    for (const { stdin } of nodes) stdin.write('\n')

    const ports = listeners.map(({ port }) => port).join()
    return {
      name: 'floor',
      pids: nodes.map(({ pid }) => Number(pid)),
      runClient: (mode, rate) => run(process.execPath, [FLOOR, mode, store, ports, String(rate)]),
      setRoundTrip
    }
  }

  async #startLinks(): Promise<Links> {
    const listeners: ReplicationListener[] = []
    while (listeners.length < 3) {
      const port = await freePort()
      listeners.push({ port, advertisedPort: this.#hasRelay ? await freePort() : port })
    }
    const routes = listeners.map(({ port, advertisedPort }) => `${advertisedPort}:${port}`)
    const relay = this.#hasRelay ? this.#spawn(builtGo('relay'), routes, { GOMAXPROCS: '1' }) : undefined
    return { listeners, setRoundTrip: (ms) => relay?.stdin.write(`${ms}\n`) }
  }

  #spawn(program: string, args: readonly string[], env: Record<string, string> = {}) {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'], env: { ...process.env, ...env } })
    return this.#running.use(child)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync()
  }
}
