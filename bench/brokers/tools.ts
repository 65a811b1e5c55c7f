// The programs that make the loads, and their temporary folder.
import { execFile, execFileSync, spawn } from 'node:child_process'
import { closeSync, mkdtempDisposableSync, openSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { issue } from '../../test/support/secured.ts'
import { builtGo, compiledJava, kafka44ClassPath } from '../../test/support/toolchains.ts'
import type { RawLoad } from './load-list.ts'

export const BYSTANDER_TOPIC = 'b'
export const javaLoadClassPath = (): string => compiledJava('WarmLoad', kafka44ClassPath())

function startJava() {
  const flags = ['-Xmx512m', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', javaLoadClassPath()]
  const child = spawn('java', [...flags, 'WarmLoad'], { stdio: ['pipe', 'pipe', 'inherit'] })
  return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() }
}

export class Tools implements Disposable {
  readonly #folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-warm-'))
  #java: ReturnType<typeof startJava> | undefined
  /** A PEM file with a key and its self-signed certificate. */
  readonly keyStore: string
  readonly caFile = this.path('ca.pem')

  constructor() {
    const { store, cert } = issue(this.#folder.path, 'broker', { names: 'DNS:localhost' })
    this.keyStore = store
    writeFileSync(this.caFile, cert)
    const source = join(import.meta.dirname, 'requests.c')
    execFileSync('cc', ['-O2', '-pthread', '-o', this.path('requests'), source, '-lssl'])
  }

  [Symbol.dispose](): void {
    this.#java?.child.kill()
    this.#folder.remove()
  }

  path(name: string): string {
    return join(this.#folder.path, name)
  }

  /** `ports` has the leader of each partition. */
  async requests(
    load: RawLoad,
    topic: string,
    ports: readonly number[]
  ): Promise<{ seconds: number; waitsMs: number[] }> {
    const { records, valueBytes, connections, requests } = load
    const flags = [...(load.isTls ? ['-t'] : []), ...(load.kind === 'bystander' ? ['-b', BYSTANDER_TOPIC] : [])]
    const words = [...flags, topic, records, valueBytes, connections, requests, ...ports].map(String)
    const { stdout } = await promisify(execFile)(this.path('requests'), words)
    const [seconds, ...waitsMs] = stdout.split(' ').map(Number)
    return { seconds, waitsMs }
  }

  /** Returns the seconds of a load of test/support/go/rdbench. */
  async inLibrdkafka(words: readonly unknown[], caFile: string | undefined): Promise<number> {
    const env = { ...process.env, RDBENCH_CA: caFile, RDBENCH_CODEC: 'none' }
    const { stdout } = await promisify(execFile)(builtGo('rdbench'), words.map(String), { env })
    return JSON.parse(stdout).seconds
  }

  /** Returns the seconds of a load of WarmLoad.java. */
  async inJava(words: readonly unknown[]): Promise<number> {
    this.#java ??= startJava()
    this.#java.child.stdin.write(`${words.join(' ')}\n`)
    const seconds = Number((await this.#java.lines.next()).value)
    if (Number.isNaN(seconds)) throw new Error(`Java's client has failed at: ${words.join(' ')}`)
    return seconds
  }

  /**
   * A virtual machine returns free pages to its host, and getting them back can cost more than all the work of a
   * broker. A broker that has run for some time reuses its pages, as a load does after this file has been written and
   * deleted.
   */
  touchMemory(bytes: number): void {
    const file = openSync(this.path('pages'), 'w')
    const megabyte = Buffer.alloc(1 << 20)
    for (let written = 0; written < 1.2 * bytes;) written += writeSync(file, megabyte)
    rmSync(this.path('pages'))
    closeSync(file)
  }
}
