// odradek start: starts a broker with no prior setup.
import { OdradekError } from '@odradek/base'
import { variablesInForce } from '@odradek/config'
import type { Started } from '@odradek/server/start-options'
import { formatHelp } from './commands/support/help.ts'
import { startOptions } from './start-options.ts'
import { planStart, type StartPlan } from './start-plan.ts'

const usage = formatHelp({
  usage: 'start [options]',
  about: 'Starts a broker or a local cluster, and runs until it receives SIGINT (Ctrl-C) or SIGTERM.',
  options: startOptions,
  exitCodes: {
    0: 'clean shutdown, or a successful --dry-run',
    1: 'invalid arguments, a failed startup, a fatal error, or a shutdown forced by a second signal'
  }
}).trimEnd()

export async function start(args: readonly string[]): Promise<number> {
  if (args.includes('--help') || args.includes('-h')) {
    console.log(usage)
    return 0
  }
  try {
    return await run(await planStart(args))
  } catch (error) {
    if (!(error instanceof OdradekError) || error.code !== 'USAGE') throw error
    console.error(`${error.message}\n\n${usage}`)
    return 1
  }
}

/** The broker's modules are only loaded by a process that runs one. */
async function run({ options, overrides, clientFile, warnings }: StartPlan): Promise<number> {
  for (const warning of warnings) console.log(warning)

  const { isEphemeral } = options
  const variables = variablesInForce(process.env, overrides)
  const tier = overrides.get('rsm.config.url')
  const onStarted = (started: Started): void =>
    console.log(welcome(started, { isEphemeral, variables, clientFile, tier }))

  if (options.brokers === 1) {
    const { startBroker } = await import('@odradek/server/start-broker')
    return await startBroker({ ...options, overrides, onStarted })
  }
  const { startCluster } = await import('@odradek/server/start-cluster')
  return await startCluster({ ...options, onStarted })
}

interface StartSettings {
  readonly variables: readonly string[]
  /** The properties file of the admin user's client. */
  readonly clientFile: string | undefined
  readonly isEphemeral: boolean
  readonly tier: string | undefined
}

function welcome(
  { bootstrap, directories, console: shown, registry, http, followed, metrics = [], corePorts = [] }: Started,
  { variables, clientFile, isEphemeral, tier }: StartSettings
): string {
  const data = isEphemeral ? 'in memory, gone when the broker stops' : directories.join(', ')
  const cores =
    corePorts.length < 2
      ? ''
      : `\n  cores              ${corePorts.length} brokers, at the ports ${corePorts.join(', ')}`
  const store = tier === undefined ? '' : `\n  tiered storage     ${tier}, for new topics that are not compacted`
  const tiered = tier === undefined ? '' : ' --config local.retention.ms=3600000'
  const pages = shown === undefined ? '' : `\n  console            ${shown}`
  const schemas = registry === undefined ? '' : `\n  schema registry    ${registry}`
  const overHttp = http === undefined ? '' : `\n  HTTP service       ${http}`
  const listeners = followed === undefined ? '' : `\n  services follow    listener ${followed}`
  const scraped = metrics.length === 0 ? '' : `\n  metrics            ${metrics.join()} (GET /metrics)`
  const settings = variables.length === 0 ? '' : `\n  settings           also loaded from ${variables.join(', ')}`
  // npx would first install a checkout into its cache.
  const folder = process.platform === 'win32' ? 'node_modules\\.bin\\' : 'bin/'
  // Only the commands of a project's dependency are missing from the PATH.
  const installed = process.argv[1]?.includes('node_modules') ? 'npx ' : ''
  const run = import.meta.url.endsWith('.ts') ? folder : installed
  const config = clientFile === undefined ? '' : ` --command-config ${clientFile}`
  const admin =
    clientFile === undefined ? '' : `\n  admin's client     ${clientFile} (with the password of the user admin)`
  return `
Odradek serves the Kafka protocol.

  bootstrap server   ${bootstrap}${cores}
  data               ${data}${store}${settings}${admin}${pages}${schemas}${overHttp}${listeners}${scraped}

Try it in another terminal, with the tools of Apache Kafka:

  ${run}kafka-topics.sh --bootstrap-server ${bootstrap}${config} --create --topic hello --partitions 3${tiered}
  ${run}kafka-console-producer.sh --bootstrap-server ${bootstrap}${config} --topic hello
  ${run}kafka-console-consumer.sh --bootstrap-server ${bootstrap}${config} --topic hello --from-beginning

Stop it with Ctrl-C.
`
}
