// Runs kafka-* and odradek commands whose clients are those of a FakeCluster, so that they open no connection.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { Admin } from '@odradek/client/admin'
import { memoryIo } from '../../../packages/cli/test/support/memory-io.ts'
import { main } from '../../../packages/odradek/src/main.ts'
import type { FakeCluster } from './cluster.ts'

const BROKER = 'fake.invalid:1'
const ADMIN_CALLS = Object.getOwnPropertyNames(Admin.prototype).filter((name) => !/^(constructor|close)$/.test(name))

/** Replaces methods of the clients for the whole process. `files` are in the folder in which the commands run. */
export function openCommands(files: Record<string, string | object>) {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-commands-'))
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(cwd, name), typeof content === 'string' ? content : JSON.stringify(content))
  let current: FakeCluster
  let settings: Record<string, unknown>[] = []
  const noting =
    (create: (given: object) => unknown) =>
    (given = {}) => {
      settings.push(given)
      return create(given)
    }
  for (const name of ADMIN_CALLS)
    Reflect.set(Admin.prototype, name, (...args: unknown[]) =>
      (Reflect.get(current.admin, name) ?? assert.fail(name))(...args)
    )
  Object.assign(Kafka.prototype, {
    admin: noting(() => current.admin),
    producer: noting(() => current.clients.producer),
    consumer: noting((given) => current.clients.openConsumer(given)),
    shareConsumer: noting((given) => current.clients.openConsumer(given))
  })
  return {
    cwd,
    close: () => rmSync(cwd, { recursive: true }),
    /** The input follows ` < `, and arrives in pieces that `|` separates. */
    async run(line: string, cluster: FakeCluster, more: Parameters<typeof memoryIo>[0] = {}) {
      current = cluster
      settings = []
      const [words, typed = ''] = line.split(' < ')
      const [command, ...args] = words.split(' ')
      async function* input() {
        for (const piece of typed.split('|')) {
          yield Buffer.from(piece)
          await cluster.clients.producer.flush()
        }
      }
      const io = {
        ...memoryIo({ cwd, input: input(), ...more }),
        env: { ODRADEK_PROFILES: join(cwd, 'profiles.json') },
        isOutputTerminal: false,
        isErrorTerminal: false,
        isInputTerminal: false
      }
      const bootstrap = command.startsWith('connect') ? [] : ['--bootstrap-server', BROKER]
      const code: number =
        command === 'odradek'
          ? await main(args[0] === 'migrate' ? args : [...args, '--brokers', BROKER], io)
          : await (await import(`../../../packages/cli/src/commands/${command}.ts`)).main(
              command === 'kafka-cluster' ? [...args, ...bootstrap] : [...bootstrap, ...args],
              io
            )
      // These tools of Apache Kafka print their errors, and exit with 0.
      const hasPrintedError = /groups|delete-records/.test(command) && /error:|failed/i.test(io.stdout())
      const text = `${code} ${io.stdout()}${io.stderr().replace(/\nOption +Description.*/s, '')}`
      return { cluster, settings, text, isSuccess: code === 0 && !hasPrintedError }
    }
  }
}
