// Loads a worker's plug-ins, both built-in and from npm packages. `plugin.path` lists packages, files and directories.
// A directory, or its node_modules, is searched for packages with `"odradek": "connector"` in their package.json.
import { on } from 'node:events'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { isAbsolute, join, resolve } from 'node:path'
import { ConfigError, list, type Plugin, Plugins, type Settings, taskIsolation } from '@odradek/connect'
import { mirrorConnectors } from '@odradek/mirror'
import type { World } from '@odradek/world'
import { addOwnConverters, ownConnectors, type StandardStreams } from '../plugins/connectors.ts'
import { restrictFileConnectors } from './file-access.ts'
import { type GenerateTaskConfigs, Guard } from './guard.ts'
import { importPlugins } from './import-plugins.ts'
import { requestTaskConfigs } from './tasks/launcher.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.isolation.Plugins'

const streams: StandardStreams = {
  async *read(signal) {
    try {
      for await (const [chunk] of on(process.stdin.resume(), 'data', { signal, close: ['end'], highWaterMark: 16 }))
        yield chunk
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      process.stdin.pause()
    }
  },
  write: (text) =>
    new Promise((resolve, reject) => process.stdout.write(text, (error) => (error ? reject(error) : resolve())))
}

/** In the result, `packageFiles` maps the name of each third-party plug-in to its entry files. */
export async function loadPlugins(
  world: World,
  version: string,
  worker: Settings,
  path: readonly string[] = list(worker['plugin.path'])
) {
  const plugins = new Plugins()
  const packageFiles = new Map<string, string[]>()
  const builtIn = restrictFileConnectors(world, worker, (given) => ownConnectors(given, version, streams))
  for (const connector of [...builtIn, ...mirrorConnectors(world, version)]) plugins.add(connector)
  addOwnConverters(plugins, version)
  let guard: Guard | undefined
  for (const item of path) {
    // Kafka's quickstart lists the JAR of the file connectors, which are built in here.
    if (/(^|[\\/])connect-file-[\d.]+\.jar$/.test(item)) continue
    // Configs written for Java workers list JAR directories. Java also skips those that do not exist.
    if (isAbsolute(item) && !/\.[cm]?[jt]s$/.test(item) && !existsSync(item)) {
      world.logger.log('WARN', LOGGER, `plugin.path: there is no folder ${item}`)
      continue
    }
    for (const entry of findPluginEntries(item)) {
      guard ??= new Guard(world)
      const generate: GenerateTaskConfigs | undefined =
        taskIsolation(worker) === 'none' ? undefined : (call) => requestTaskConfigs(world, worker, { ...call, entry })
      for (const { name } of await load(plugins, guard, { entry, item, generate }))
        packageFiles.getOrInsert(name, []).push(entry)
    }
  }
  return { plugins, packageFiles }
}

async function load(
  plugins: Plugins,
  guard: Guard,
  { entry, item, generate }: { entry: string; item: string; generate: GenerateTaskConfigs | undefined }
): Promise<Plugin[]> {
  try {
    const loaded = await guard.outsideTasks(item, () => importPlugins(entry))
    for (const plugin of loaded) plugins.add(guard.around(plugin, generate))
    return loaded
  } catch (error) {
    throw new ConfigError(`plugin.path: ${item} cannot be used as a connector: ${(error as Error).message}`, {
      cause: error
    })
  }
}

/** Returns the entry files to load. A directory of JARs has none. */
export function findPluginEntries(item: string): string[] {
  const path = resolve(item)
  if (!existsSync(path)) {
    try {
      const { resolve: find } = createRequire(join(process.cwd(), 'worker.js'))
      const installed = find
        .paths(item)
        ?.map((modules) => join(modules, item))
        .find(existsSync)
      return [(installed && packageEntry(installed)) ?? find(item)]
    } catch {
      throw new ConfigError(`plugin.path: there is neither a folder nor an installed package ${item}`)
    }
  }
  if (statSync(path).isFile()) return [path]
  const own = packageEntry(path)
  if (own !== undefined) return [own]
  const modules = existsSync(join(path, 'node_modules')) ? join(path, 'node_modules') : path
  const names = readdirSync(modules).flatMap((name) =>
    name.startsWith('@') ? readdirSync(join(modules, name)).map((inner) => join(name, inner)) : [name]
  )
  return names.flatMap((name) => packageEntry(join(modules, name)) ?? [])
}

function packageEntry(folder: string): string | undefined {
  const file = join(folder, 'package.json')
  if (!existsSync(file)) return undefined
  const { odradek, exports } = JSON.parse(readFileSync(file, 'utf8')) as { odradek?: unknown; exports?: unknown }
  return odradek === 'connector' ? createRequire(file).resolve(join(folder, importedFile(exports) ?? '')) : undefined
}

/** Finds the file that `exports` selects for an import. Node only reads `main` when it resolves a directory. */
function importedFile(exports: unknown): string | undefined {
  if (typeof exports === 'string') return exports
  return Object.entries(exports ?? {})
    .filter(([key]) => /^(\.|\d+|node|import|module-sync|default)$/.test(key))
    .map(([, target]) => importedFile(target))
    .find(Boolean)
}
