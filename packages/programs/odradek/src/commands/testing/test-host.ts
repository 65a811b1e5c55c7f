// odradek test-host: serves the control channel on standard input and output, and exits with its parent.
import { type CommandSpec, readArguments } from '../support/arguments.ts'
import type { CommandIo } from '../support/io.ts'

export const spec: CommandSpec = {
  usage: 'test-host',
  about:
    'Runs brokers for the tests of a parent process in any language. It reads one JSON request per line, such as {"id":1,"method":"startKafka"}, and prints one reply per line. It exits when its input ends or its parent exits. See docs/testing/test-host.md.',
  options: {},
  isStandalone: true
}

const PARENT_CHECK_INTERVAL_MS = 250
/** The time for the remaining requests and a clean shutdown, after the input has ended. */
const SHUTDOWN_TIMEOUT_MS = 5000

export async function testHost(argv: readonly string[], io: CommandIo): Promise<number> {
  if (readArguments(spec, argv, io) === undefined) return 0

  // The input does not end with the parent if one of its forks has inherited the pipe.
  const parent = process.ppid
  setInterval(() => process.ppid === parent || process.exit(0), PARENT_CHECK_INTERVAL_MS).unref()

  // A preloaded module, such as a tracer, may print, but standard output is reserved for replies.
  const { stdout, stderr } = process
  const write = stdout.write.bind(stdout)
  stdout.write = stderr.write.bind(stderr)
  stdout.on('error', () => process.exit(0))
  stderr.on('error', () => {})

  const { serveChannel } = await import('@odradek/embedded/test-host')
  await serveChannel({
    input: process.stdin,
    write: (line) => new Promise((resolve) => write(line, () => resolve())),
    onInputEnd: () => setTimeout(() => process.exit(0), SHUTDOWN_TIMEOUT_MS)
  })
  // A timer of a preloaded module must not keep the process alive.
  return process.exit(0)
}
