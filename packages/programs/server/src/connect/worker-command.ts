// Code shared by the Connect commands: reading properties files and shutting down gracefully.
import { readFileSync } from 'node:fs'
import { OdradekError } from '@odradek/base'
import { adminConfigDefinitions, isProviderSetting, parseProperties, resolveConfigProviders } from '@odradek/config'
import { ConfigError, type Settings } from '@odradek/connect'
import { createNodeProviderSources } from '@odradek/world/node'

/** Time to flush output before a forced exit, which is needed if a connector has leaked timers or sockets. */
const EXIT_MS = 500

/** Runs until SIGINT or SIGTERM. Errors in the settings are printed without a stack. */
export async function untilStopped(run: (signal: AbortSignal) => Promise<void>): Promise<number> {
  const stopped = new AbortController()
  const stop = (): void => stopped.abort()
  process.on('SIGINT', stop)
  process.on('SIGTERM', stop)
  try {
    await run(stopped.signal)
    return 0
  } catch (error) {
    const isExpected = error instanceof OdradekError || (error as Error)?.name === 'ConnectRestException'
    console.error(isExpected ? (error as Error).message : error)
    return 1
  } finally {
    process.off('SIGINT', stop)
    process.off('SIGTERM', stop)
    setTimeout(() => process.exit(), EXIT_MS).unref()
  }
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())))
}

export function readSettings(file: string): Settings {
  return readWith(file, parseSettingsFile)
}

/**
 * Trims trailing whitespace from values, as Java does when it uses them. A value that is only whitespace is kept,
 * because it may be a separator.
 */
export function parseSettingsFile(bytes: Buffer): Settings {
  return Object.fromEntries(
    [...parseProperties(bytes)].map(([name, value]) => [name, value.replace(/(?<=\S)[ \t]+$/, '')])
  )
}

export function readWith<T>(file: string, parse: (bytes: Buffer) => T): T {
  try {
    return parse(readFileSync(file))
  } catch (error) {
    throw new ConfigError(`${file} cannot be read: ${(error as Error).message}`, { cause: error })
  }
}

/** The worker settings that apply to its clients. */
export function clientSettings(worker: Settings): { readonly 'bootstrap.servers': string } {
  const clients = Object.fromEntries(Object.entries(worker).filter(([name]) => adminConfigDefinitions.has(name)))
  return { 'bootstrap.servers': 'localhost:9092', ...clients }
}

/**
 * Resolves `${file:/path:key}` and similar references with the `config.providers` of the worker only. A connector's
 * settings cannot add providers, because its author could otherwise read the worker's files and environment
 * (CVE-2024-31141).
 */
export function createConfigResolver(worker: Settings): (settings: Settings) => Settings {
  const providers = Object.entries(worker).filter(([name]) => isProviderSetting(name))
  const sources = createNodeProviderSources({ cwd: process.cwd(), env: process.env })
  return (settings) => {
    const others = Object.entries(settings).filter(([name]) => !isProviderSetting(name))
    const { texts } = resolveConfigProviders(new Map([...others, ...providers]), sources)
    return Object.fromEntries([...texts].filter(([name]) => !isProviderSetting(name)))
  }
}
