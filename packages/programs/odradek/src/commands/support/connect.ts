// Connects a command to its cluster. The address comes from the first of: --brokers, --profile, ODRADEK_BROKERS, the
// current profile, and localhost:9092.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { closest, OdradekError } from '@odradek/base'
import { clientEnvironment, clientSettings, watchAdvertised } from '@odradek/cli/tool'
import type { Kafka } from '@odradek/queue'
import type { Logger } from '@odradek/world'
import { type Arguments, usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'
import { failureLines } from './missing-topic.ts'
import { type Profile, readProfiles } from './profiles.ts'

/**
 * On a terminal, shows why the client is waiting. A script gets only the final error, plus fetch warnings, because a
 * stalled read has no final error, and the settings that a topic did not get.
 */
export function createLogger(io: CommandIo): Logger {
  const isReported: Logger['isEnabled'] = (_level, name) =>
    name === 'odradek.client.Fetcher' || (io.isErrorTerminal && name === 'odradek.client.Connection')
  return {
    isEnabled: isReported,
    log(level, name, message) {
      if (name === 'odradek.client.Declarations') io.err(`${message}\n`)
      else if (isReported(level, name)) io.err(`${message}; retrying\n`)
    }
  }
}

/** Returns the broker addresses, and the client settings under their Kafka names. */
export async function connectionSettings(
  args: Arguments,
  io: CommandIo,
  profileName = args.text('profile')
): Promise<{ brokers: string; settings: Record<string, string> }> {
  const profile = findProfile(args, io, profileName)
  const settings: Record<string, string> = { ...profile?.settings }
  const file = args.text('command-config')
  if (file !== undefined) {
    const { parseProperties } = await import('@odradek/config')
    Object.assign(settings, Object.fromEntries(parseProperties(readBytes(file, io), file)))
  }
  const given = args.pairs('set')
  if (args.has('set')) await checkNames(Object.keys(given))
  Object.assign(settings, given)
  const named = settings['bootstrap.servers']
  delete settings['bootstrap.servers']
  return {
    brokers: args.text('brokers') ?? named ?? profile?.brokers ?? (io.env.ODRADEK_BROKERS || 'localhost:9092'),
    settings
  }
}

/** Resolves config provider references in the settings. Profiles are saved with the references unresolved. */
export async function resolveConfigProviders(
  { brokers, settings }: Awaited<ReturnType<typeof connectionSettings>>,
  io: CommandIo
): ReturnType<typeof connectionSettings> {
  const given = new Map(Object.entries({ ...settings, 'bootstrap.servers': brokers }))
  const { 'bootstrap.servers': found, ...others } = Object.fromEntries(await clientSettings(given, io))
  return { brokers: found, settings: others }
}

/**
 * Rejects a setting that no client knows. Settings for other client types are accepted, because profiles and files
 * contain them too.
 */
async function checkNames(names: readonly string[]): Promise<void> {
  const { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } = await import(
    '@odradek/config'
  )
  const known = new Set(
    [adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions].flatMap((each) => [...each.keys()])
  )
  for (const name of names) {
    if (known.has(name) || /^(config\.providers|schema\.registry|b(asic|earer)\.auth)\./.test(name)) continue
    const meant = closest(name, [...known])
    throw usageError(`No client has a setting ${name}${meant === undefined ? '' : `: did you mean ${meant}?`}`)
  }
}

function findProfile(args: Arguments, io: CommandIo, asked: string | undefined): Profile | undefined {
  if (asked === undefined && (args.has('brokers') || io.env.ODRADEK_BROKERS)) return undefined
  const { current, profiles } = readProfiles(io)
  const name = asked ?? current
  if (name === undefined) return undefined
  const found = profiles[name]
  if (found === undefined)
    throw new OdradekError(
      'PROFILE_UNKNOWN',
      `There is no profile ${name}. Known: ${Object.keys(profiles).join(', ') || 'none'}.`
    )
  return found
}

export function readBytes(path: string, io: CommandIo): Uint8Array {
  try {
    return readFileSync(resolve(io.cwd, path))
  } catch (error) {
    throw new OdradekError('FILE_UNREADABLE', `${path} cannot be read: ${(error as Error).message}`)
  }
}

/** Connects to a cluster for the duration of `use`. Errors identify the cluster and suggest a fix. */
export async function withKafka<T>(
  args: Arguments,
  io: CommandIo,
  use: (kafka: Kafka, settings: Readonly<Record<string, string>>, brokers: string) => Promise<T>
): Promise<T> {
  const { brokers, settings } = await resolveConfigProviders(await connectionSettings(args, io), io)
  const { Kafka, PartialFailureError } = await import('@odradek/queue')
  const advertised = watchAdvertised(brokers)
  const withDefaults = { 'default.api.timeout.ms': '15000', ...settings }
  // A queue creates its clients from the settings of its `Kafka` instance.
  const shared = await adminSettings(withDefaults)
  await using kafka = new Kafka({ ...shared, brokers, ...clientEnvironment(io, createLogger(io)) })
  try {
    const result = await use(kafka, withDefaults, brokers)
    if (result !== 0 && advertised.hint() !== undefined) io.err(`${advertised.hint()}\n`)
    return result
  } catch (error) {
    if (error instanceof PartialFailureError) {
      const lines = await failureLines(error.errors, kafka.admin())
      throw new OdradekError('ITEMS_FAILED', lines.join('\n'), { cause: error })
    }
    const { code, message } = error as OdradekError
    if (code === 'REQUEST_TIMED_OUT')
      throw new OdradekError(
        'CLUSTER_UNREACHABLE',
        `No response from ${brokers}: ${message}\n${advertised.hint() ?? 'Is a broker running there? Use --brokers to specify a different address.'}`,
        { cause: error }
      )
    throw error
  } finally {
    advertised.stop()
  }
}

/** Selects the admin client's settings, because a profile may also contain producer and consumer settings. */
export async function adminSettings(settings: Readonly<Record<string, string>>): Promise<Record<string, string>> {
  const { adminConfigDefinitions } = await import('@odradek/config')
  return Object.fromEntries(Object.entries(settings).filter(([name]) => adminConfigDefinitions.has(name)))
}
