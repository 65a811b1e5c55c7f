// Runs `odradek` in the process of a test.
import { Readable } from 'node:stream'
import { main } from '../../src/main.ts'

/** `text` has both outputs. */
export async function runCommand(
  args: readonly string[],
  { cwd = '/', input = '', signal = new AbortController().signal } = {}
): Promise<{ code: number; text: string }> {
  let text = ''
  const print = (more: string | Uint8Array): void => {
    text += Buffer.from(more)
  }

  const code = await main(args, {
    out: print,
    err: print,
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
