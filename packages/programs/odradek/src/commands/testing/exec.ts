// odradek exec: runs a command with an in-memory broker. The broker runs in this process, so it cannot outlive it.
import { errorText } from '@odradek/base'
import { type Ending, exitLike, isUnderNohup } from '@odradek/cli/run-program'
import type { EmbeddedKafka, StartKafkaOptions } from '@odradek/embedded/start-kafka'
import { LOG_LEVELS, startOptions } from '../../start-options.ts'
import { type Arguments, type CommandSpec, readArguments, usageError } from '../support/arguments.ts'
import type { CommandIo } from '../support/io.ts'
import { runChild } from './run-child.ts'

/** As for `env` and `timeout`, so that a script can distinguish it from a failed test. */
const OWN_FAILURE = 125
const PORT_MAX = 65_535
const logLevels = [...LOG_LEVELS, 'OFF']

export const spec: CommandSpec = {
  usage: 'exec [options] -- COMMAND [ARGUMENT...]',
  about:
    'Starts an in-memory broker and a schema registry on free ports, and runs a command with their addresses in KAFKA_BOOTSTRAP_SERVERS and SCHEMA_REGISTRY_URL. They stop when the command exits.',
  isStandalone: true,
  options: {
    apply: startOptions.apply,
    secure: { help: 'require a login, and enforce the ACLs of the users in --apply; needs --user' },
    user: {
      value: 'NAME',
      help: 'the user of --apply, or superuser, whose login the command gets in KAFKA_SASL_USERNAME, KAFKA_SASL_PASSWORD and related variables'
    },
    override: startOptions.override,
    brokers: { value: 'N', help: 'start a cluster of N brokers (default: 1)' },
    port: {
      value: 'N',
      help: 'the port of the first broker; other brokers and the controllers use the following ports (default: free ports)'
    },
    host: {
      value: 'ADDRESS',
      help: 'the address to listen on; 0.0.0.0 also admits containers and other machines (default: 127.0.0.1)'
    },
    console: { value: 'PORT', help: 'serve the web console at this local port' },
    'propagate-sigint': {
      help: 'if SIGINT kills the command, die of SIGINT instead of exiting with 130, so that Ctrl-C ends a calling script'
    },
    'log-level': { value: 'LEVEL', choices: logLevels, help: `${logLevels.join(', ')} (default: WARN)` }
  },
  exitCodes: {
    0: 'the command succeeded',
    1: 'the command exited with this code; its other codes are passed on too, and signal N becomes 128 + N',
    [OWN_FAILURE]: 'invalid arguments, or the broker could not start or has failed',
    126: 'the command cannot be executed',
    127: 'the command was not found'
  }
}

/** Our options end at `--`, or at the first word that is neither an option nor its value. */
export function splitCommand(argv: readonly string[]): { own: readonly string[]; command: readonly string[] } {
  let at = 0
  while (at < argv.length && argv[at] !== '--' && argv[at].startsWith('-')) {
    const hasValue = spec.options[argv[at].slice(2)]?.value !== undefined && argv[at + 1] !== '--'
    at += hasValue ? 2 : 1
  }
  return { own: argv.slice(0, at), command: argv.slice(argv[at] === '--' ? at + 1 : at) }
}

function readPort(args: Arguments, name: string, least: number): number | undefined {
  const port = args.number(name, least)
  if (port !== undefined && port > PORT_MAX) throw usageError(`--${name} must be at most ${PORT_MAX}, not ${port}`)
  return port
}

function kafkaOptions(args: Arguments): StartKafkaOptions {
  const consolePort = readPort(args, 'console', 1)
  if (args.has('secure') !== args.has('user')) {
    throw usageError(
      '--secure and --user go together, as in: odradek exec --apply kafka --secure --user shop -- npm test'
    )
  }
  return {
    brokers: args.number('brokers', 1),
    host: args.text('host'),
    port: readPort(args, 'port', 0) || undefined,
    apply: args.has('apply') ? args.texts('apply') : undefined,
    secure: args.has('secure'),
    schemaRegistry: true,
    logLevel: args.choice('log-level', logLevels) as StartKafkaOptions['logLevel'],
    config: {
      ...(consolePort !== undefined && { 'odradek.console.listener': `127.0.0.1:${consolePort}` }),
      ...args.pairs('override')
    }
  }
}

export async function exec(argv: readonly string[], io: CommandIo): Promise<number> {
  try {
    const { own, command } = splitCommand(argv)
    const args = readArguments(spec, own, io)
    if (args === undefined) return 0
    if (!command[0]) throw usageError('Specify a command to run, as in: odradek exec -- go test ./...')

    const options = kafkaOptions(args)
    // Node cannot pass an ignored signal on to a child, so the command gets its own `nohup`.
    const prefix = isUnderNohup() ? ['nohup'] : []
    if (prefix.length > 0) process.on('SIGHUP', () => {})

    const ending = await runWithKafka([...prefix, ...command], { ...options, user: args.text('user') }, io)
    // All data is in memory, so a clean shutdown would only cost time.
    return exitLike(ending, { propagatesSigint: args.has('propagate-sigint') })
  } catch (error) {
    if (io.env.ODRADEK_STACK !== undefined) throw error
    io.err(`${errorText(error)}\n`)
    return OWN_FAILURE
  }
}

/** `sasl.username` becomes KAFKA_SASL_USERNAME. */
function loginVariables(kafka: EmbeddedKafka, user: string): Record<string, string> {
  const properties = { ...kafka.clientProperties(user, 'java'), ...kafka.clientProperties(user, 'librdkafka') }
  return Object.fromEntries(
    Object.entries(properties).map(([name, value]) => [`KAFKA_${name.toUpperCase().replaceAll('.', '_')}`, value])
  )
}

async function runWithKafka(
  command: readonly string[],
  { user, ...options }: StartKafkaOptions & { readonly user: string | undefined },
  io: CommandIo
): Promise<Ending> {
  const halted = new AbortController()
  const onFault = (error: Error): void => {
    io.err(`${error.message}\n`)
    halted.abort()
  }
  const { startKafka } = await import('@odradek/embedded/start-kafka')
  const kafka = await startKafka({ ...options, onFault })

  try {
    const { bootstrapServers, schemaRegistryUrl } = kafka
    const env = {
      ...io.env,
      ...(user !== undefined && loginVariables(kafka, user)),
      KAFKA_BOOTSTRAP_SERVERS: bootstrapServers,
      SCHEMA_REGISTRY_URL: schemaRegistryUrl,
      ODRADEK_BROKERS: bootstrapServers,
      ODRADEK_SCHEMA_REGISTRY: schemaRegistryUrl
    }
    const ending = await runChild(command, { env, signal: halted.signal, report: io.err })
    return halted.signal.aborted ? { code: OWN_FAILURE } : ending
  } catch (error) {
    await kafka.close()
    throw error
  }
}
