// Apache's Java producer writes 0, 1, 2, … to each partition, idempotent and with acks=all, while a test disrupts
// brokers; in the end every acknowledged record must be there once and in order.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import type { TestHost } from '@odradek/testkit/hosts'
import { runProcess } from './java-tools.ts'
import { compiledJava, quickJava } from './toolchains.ts'

export interface SequenceLoadOptions {
  readonly bootstrapServers: string
  readonly topic: string
  readonly partitions: number
  /** The pause after eight records for each partition. Default 1. */
  readonly pauseMs?: number
  /** Default: this machine. */
  readonly host?: TestHost
  /** The state of the brokers, for a load that is stuck. */
  readonly describe: () => string
}

export class SequenceLoad {
  readonly #options: SequenceLoadOptions
  readonly #child: ChildProcess
  readonly #exit: Promise<number | null>
  #output = ''
  #errors = ''
  acknowledged = 0

  /** `writer`: the class path of SequenceWriter. */
  constructor(writer: string, options: SequenceLoadOptions) {
    this.#options = options
    const { bootstrapServers, topic, partitions, pauseMs = 1 } = options
    const [java, ...args] = this.#java(writer, 'SequenceWriter', bootstrapServers, topic, `${partitions}`, `${pauseMs}`)
    this.#child = spawn(java, args, { stdio: ['pipe', 'pipe', 'pipe'] })
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      this.#output += chunk.toString('utf8')
      const counts = [...this.#output.slice(-200).matchAll(/^progress (\d+)\n/gm)]
      if (counts.length > 0) this.acknowledged = Number(counts[counts.length - 1][1])
    })
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#errors = (this.#errors + chunk.toString('utf8')).slice(-20_000)
    })
    this.#exit = new Promise((resolve) => this.#child.once('close', resolve))
  }

  #java(classPath: string, ...args: string[]): string[] {
    // By default Java keeps the old address of a name for 30 s.
    const names = ['-Dsun.net.inetaddr.ttl=1', '-Dsun.net.inetaddr.negative.ttl=0']
    const words = ['java', '-Xmx256m', ...names, ...quickJava(), '-cp', classPath, ...args]
    return this.#options.host?.command(words) ?? words
  }

  /** Resolves when `more` further records are acknowledged. */
  async progress(more: number): Promise<void> {
    const wanted = this.acknowledged + more
    const deadline = performance.now() + 60_000
    while (this.acknowledged < wanted) {
      assert.ok(
        performance.now() < deadline && this.#child.exitCode === null,
        `the load stands still at ${this.acknowledged}\n${this.#errors}\n${this.#options.describe()}`
      )
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }

  /**
   * Ends the load and reads the topic: all that was acknowledged, once, in the order of sending. Returns the number of
   * records.
   */
  async finish(): Promise<number> {
    const { bootstrapServers, topic, describe } = this.#options
    this.#child.stdin?.end('stop\n')
    assert.equal(await this.#exit, 0, `${this.#errors}\n${describe()}`)
    const total = Number(/^acknowledged (\d+)$/m.exec(this.#output)?.[1])
    const [java, ...args] = this.#java(compiledJava('LogCheck'), 'LogCheck', bootstrapServers, topic)
    const read = await runProcess(java, args, { timeoutMs: 200_000 })
    assert.equal(read.exitCode, 0, read.stderr)
    const last = new Map<string, number>()
    let seen = 0
    for (const line of read.stdout.split('\n')) {
      const [partition, , key, value] = line.split(' ')
      if (value === undefined) continue
      const before = last.get(partition) ?? -1
      assert.equal(
        Number(value),
        before + 1,
        `partition ${partition} (${key}): ${value} after ${before}: lost, doubled or out of order`
      )
      last.set(partition, Number(value))
      seen++
    }
    assert.equal(seen, total, 'every acknowledged record once, and none that was not sent')
    return total
  }

  /** Kills the load after a failed test. */
  kill(): void {
    this.#child.kill('SIGKILL')
  }
}
