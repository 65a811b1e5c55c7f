// Runs `odradek` in the process of a test.
import { Readable } from 'node:stream'
import { main } from '../../src/main.ts'

interface Options {
  readonly cwd?: string
  readonly input?: string
  readonly signal?: AbortSignal
  readonly onError?: (text: string) => void
}

/** `text` has both outputs, unless `onError` takes the standard error. */
export async function runCommand(
  args: readonly string[],
  { cwd = '/', input = '', signal = new AbortController().signal, onError }: Options = {}
): Promise<{ code: number; text: string }> {
  let text = ''
  const print = (more: string | Uint8Array): void => {
    text += Buffer.from(more)
  }

  const code = await main(args, {
    out: print,
    err: onError ?? print,
    drained: async () => true,
    input: Readable.from([Buffer.from(input)]),
    signal,
    cwd,
    env: {},
    isOutputTerminal: false,
    isErrorTerminal: false,
    isInputTerminal: false
  })
  return { code, text }
}
