// Apache's Java client and librdkafka write the same lines to one partition, and each reads those of both.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { javaTools, runProcess, type ToolResult } from './java-tools.ts'
import { ToolRunner } from './tool-runner.ts'
import { kafkaClassPath, pythonWithClients, repositoryRoot, type SkippableTest, toolchain } from './toolchains.ts'

export const LINES_TOPIC = 'lines'
const LINE_COUNT = 300
const TIMEOUT_MS = 300_000
const JAVA_PRODUCER = {
  'batch.size': 200_000,
  'linger.ms': 5,
  retries: 1_000_000,
  'request.timeout.ms': 30_000,
  'delivery.timeout.ms': TIMEOUT_MS,
  'max.block.ms': TIMEOUT_MS
}

export function hasLineClients(test: SkippableTest): boolean {
  return toolchain(test, 'Java, Apache Kafka and Python', () => [kafkaClassPath(), pythonWithClients()]) !== undefined
}

export class LineClients implements AsyncDisposable {
  readonly #folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-lines-'))
  readonly #text = Array.from({ length: LINE_COUNT }, (_, n) => `${randomBytes(1 + n * 40).toString('hex')}\n`).join('')
  readonly #bootstrapServers: string
  readonly #trustedFile: string | undefined
  readonly #java: ToolRunner

  /** With the PEM file of a trusted certificate, the clients use TLS. */
  constructor(bootstrapServers: string, trustedFile?: string) {
    this.#bootstrapServers = bootstrapServers
    this.#trustedFile = trustedFile
    // By default Java changes the keys of a TLS 1.3 session after 128 GiB.
    const security = this.#writeProperties('security', { 'jdk.tls.keyLimits': 'AES/GCM/NoPadding KeyUpdate 2^19' })
    this.#java = new ToolRunner(this.#folder.path, [], [`-Djava.security.properties=${security}`])
  }

  /** The bytes of the values that each client reads. */
  get bytesToRead(): number {
    return 2 * this.#text.length
  }

  async write(): Promise<void> {
    const java = await this.#java.run(javaTools.consoleProducer, this.#javaArguments(JAVA_PRODUCER), this.#text)
    assert.equal(java.exitCode, 0, java.stderr)
    const librdkafka = await this.#librdkafka([], this.#text)
    assert.equal(librdkafka.exitCode, 0, librdkafka.stderr)
  }

  /** Java stays connected until `finish` has written the value that it is given. */
  async read(finish: (last: string) => Promise<unknown>): Promise<void> {
    const expect = ({ stdout, stderr }: ToolResult, text: string): void =>
      assert.ok(stdout === text, `${stdout.length} characters differ from the expected ${text.length}: ${stderr}`)
    expect(await this.#librdkafka([`${2 * LINE_COUNT}`]), this.#text.repeat(2))
    const range = ['--partition', '0', '--offset', '0', '--max-messages', `${2 * LINE_COUNT + 1}`]
    const args = [...this.#javaArguments({}), ...range, '--timeout-ms', `${TIMEOUT_MS}`]
    const [java] = await Promise.all([this.#java.run(javaTools.consoleConsumer, args), finish('last')])
    expect(java, `${this.#text.repeat(2)}last\n`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#java[Symbol.asyncDispose]()
    this.#folder.remove()
  }

  #javaArguments(settings: object): string[] {
    const tls = this.#trustedFile && {
      'security.protocol': 'SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': this.#trustedFile
    }
    const file = this.#writeProperties('client', { ...settings, ...tls })
    return ['--bootstrap-server', this.#bootstrapServers, '--topic', LINES_TOPIC, '--command-config', file]
  }

  #librdkafka(args: string[], stdin?: string): Promise<ToolResult> {
    const tls = this.#trustedFile && { 'security.protocol': 'SSL', 'ssl.ca.location': this.#trustedFile }
    const settings = JSON.stringify({ 'bootstrap.servers': this.#bootstrapServers, ...tls })
    const script = join(repositoryRoot, 'test/support/python/confluent_lines.py')
    return runProcess(pythonWithClients(), [script, settings, LINES_TOPIC, ...args], { stdin, timeoutMs: TIMEOUT_MS })
  }

  #writeProperties(name: string, settings: object): string {
    const file = join(this.#folder.path, `${name}.properties`)
    const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`)
    writeFileSync(file, lines.join(''))
    return file
  }
}
