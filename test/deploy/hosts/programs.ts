// Clients and commands on a test host.
import { join } from 'node:path'
import type { HostProcess, TestHost } from '@odradek/testkit/hosts'
import { pythonWithClients, repositoryRoot } from '../../support/toolchains.ts'

/** A command of this checkout. */
export function command(host: TestHost, name: string, ...args: string[]): HostProcess {
  const file = join(repositoryRoot, 'packages/programs', name === 'odradek' ? name : 'cli', 'bin', `${name}.mjs`)
  return host.start(process.execPath, file, ...args)
}

/** Returns the body. Rejects for a status of 400 and above. */
export const curl = (host: TestHost, ...args: string[]): Promise<string> =>
  host.start('curl', '-sSg', '--fail-with-body', '--noproxy', '*', '--max-time', '90', ...args).result()

export const asJson = (body: object): string[] => ['-H', 'content-type: application/json', '-d', JSON.stringify(body)]

/** librdkafka writes and reads sequences in three partitions, and checks them. */
export class LibrdkafkaLoad {
  readonly #process: HostProcess
  #steps = 0

  constructor(
    host: TestHost,
    topic: string,
    settings: Readonly<Record<string, string>>,
    kind: 'sequences' | 'commits' = 'sequences'
  ) {
    const script = join(repositoryRoot, `test/support/python/confluent_${kind}.py`)
    this.#process = host.start(pythonWithClients(), '-u', script, JSON.stringify(settings), topic)
  }

  /**
   * Resolves when the consumer has read, in every partition, records that are sent after this call.
   * For sequences, the result is a number of records that it has read in each.
   */
  async progress(): Promise<number> {
    this.#process.child.stdin.write(`${++this.#steps}\n`)
    const [, count] = await this.#process.printed(new RegExp(`^reached ${this.#steps}(?: (\\d+))?\n`, 'm'))
    return Number(count)
  }

  /** For a cluster that is gone. Rejects if the load has failed before. */
  async abandon(): Promise<void> {
    if (!this.#process.isRunning) await this.#process.result()
    this.#process.child.kill('SIGKILL')
    await this.#process.ended
  }

  /** Rejects unless all records were acknowledged, and are there once and in order. */
  async finish(): Promise<void> {
    await this.#process.result()
  }
}
