// Runs kafka-* and odradek commands on the operator's machine of a shop.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, beforeEach, type TestContext } from 'node:test'
import type { ToolIo } from '@odradek/cli/tool'
import { memoryIo } from '../../../packages/programs/cli/test/support/memory-io.ts'
import { main } from '../../../packages/programs/odradek/src/main.ts'
import { type Result, type Shop, START_MS } from '../../../packages/services/operations/test/support/shop.ts'

/**
 * Writes `files` to the folder in which the commands of this test file run. Returns the function that makes the work
 * of an operator from a line, whose input follows ` < `.
 */
export function useCommands(files: Record<string, string | object> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-commands-'))
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(cwd, name), typeof content === 'string' ? content : JSON.stringify(content))
  }
  after(() => rmSync(cwd, { recursive: true }))
  // Commands compare the times of records with the clock of their process.
  beforeEach((t) => (t as TestContext).mock.timers.enable({ apis: ['Date'], now: START_MS }))

  return (line: string, ownIo: Partial<ToolIo> = {}) =>
    (shop: Shop) =>
      runCommand(line, shop, { cwd, ...ownIo })
}

async function runCommand(line: string, shop: Shop, ownIo: Partial<ToolIo> & { cwd: string }): Promise<Result> {
  const [words, typed = ''] = line.split(' < ')
  const [command, ...args] = words.split(' ')
  async function* input() {
    yield Buffer.from(typed)
  }
  const io = {
    ...memoryIo({ world: shop.operator.world, input: input(), ...ownIo }),
    env: { ODRADEK_PROFILES: join(ownIo.cwd, 'profiles.json') },
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  }

  const [broker] = shop.cluster.brokers
  const run =
    command === 'odradek' ? main : (await import(`../../../packages/programs/cli/src/commands/${command}.ts`)).main
  const code: number = await run(withBroker(command, args, broker), io)

  // These tools of Apache Kafka print their errors, and exit with 0.
  const hasPrintedError = /groups/.test(command) && /error:|failed/i.test(io.stdout())
  const withoutUsage = io.stderr().replace(/\nOption +Description.*/s, '')
  return { isSuccess: code === 0 && !hasPrintedError, text: `${code} ${io.stdout()}${withoutUsage}` }
}

function withBroker(command: string, args: string[], broker: string): string[] {
  if (command === 'odradek') return [...args, '--brokers', broker]
  if (command === 'kafka-cluster') return [...args, '--bootstrap-server', broker]
  return command.startsWith('connect') ? args : ['--bootstrap-server', broker, ...args]
}
