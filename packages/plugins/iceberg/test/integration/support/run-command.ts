// Runs `odradek` in the process of the test, which spares each run the start of Node and the loading of the code.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { main } from '../../../../../programs/odradek/src/main.ts'

const LIMIT_MS = 60_000

interface Options {
  readonly cwd: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly input?: string
}

export async function runCommand(args: readonly string[], { cwd, env, input = '' }: Options) {
  // The client of S3 reads the variables of the process, so it would ignore the endpoint and the keys in `env`.
  assert.ok(!args.some((arg) => arg.includes('s3://')), 'a command with a bucket needs a process of its own')

  const printed = { stdout: '', stderr: '' }
  const code = await main([...args], {
    out: (text) => (printed.stdout += text),
    err: (text) => (printed.stderr += text),
    drained: async () => true,
    input: Readable.from([Buffer.from(input)]),
    signal: AbortSignal.timeout(LIMIT_MS),
    cwd,
    env,
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  })
  return { code, ...printed }
}

/** Throws at another exit code than 0, as `execFile` does. */
export async function runToSuccess(args: readonly string[], options: Options) {
  const result = await runCommand(args, options)
  if (result.code !== 0) throw Object.assign(new Error(result.stderr), result)
  return result
}
