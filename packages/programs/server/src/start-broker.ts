// Runs one broker in this process until it receives a stop signal.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { OdradekError, randomUuid } from '@odradek/base'
import { type BrokerConfig, developmentProperties, growthProperties, settingsFromEnvironment } from '@odradek/config'
import { isHalfFormatted } from '@odradek/metadata'
import { createMemoryDisk, nodeDisk } from '@odradek/world/node'
import { clientAddressOf } from './console/node-console.ts'
import { formatNewDirectories } from './format.ts'
import { readProperties } from './properties-file.ts'
import { makePrivateFolder, type RunServerOptions, runServer } from './run-server.ts'
import { AUDIT_LOG, checkProtections, saveProtections } from './saved-protections.ts'
import type { Started, StartOptions } from './start-options.ts'

export interface StartBrokerOptions extends StartOptions {
  /** Called when the broker serves clients. */
  readonly onStarted: (started: Started) => void
}

/** A voter belongs to a cluster of several machines, which is not for development. */
const ALL_REPLICAS = { 'odradek.apply.fewer.replicas.enable': 'false' }

export async function startBroker(options: StartBrokerOptions): Promise<number> {
  const { data, port, isEphemeral, overrides, logLevel } = options
  const explicit = new Map([...settingsFromEnvironment(process.env), ...overrides])
  const properties =
    options.config === undefined
      ? {
          ...developmentProperties({ port, dataDir: data }),
          ...growthProperties(explicit),
          ...(options.isVoter && ALL_REPLICAS)
        }
      : readProperties(options.config)

  const isElsewhere = !overrides.has('log.dirs') && settingsFromEnvironment(process.env).has('log.dirs')
  const staysAbsent = options.join?.isDryRun === true && !existsSync(data)
  if (options.config === undefined && !isEphemeral && !isElsewhere && !staysAbsent) await checkDataFolder(data)

  const ownsAuditLog = explicit.has(AUDIT_LOG) || (properties instanceof Map && properties.has(AUDIT_LOG))
  const server: RunServerOptions = {
    properties,
    overrides,
    logLevel,
    isDevelopment: options.config === undefined && options.join === undefined && !options.isVoter,
    disk: isEphemeral ? createMemoryDisk() : undefined,
    prepare: async (world, config) => {
      // With --secure, only an explicit override removes the authorizer.
      if (!isEphemeral) await checkProtections(config, { allowsNoAcls: options.isInsecure || options.isSecure })
      if (options.join === undefined)
        await formatNewDirectories(world, config, newClusterIdFor(config, options.config, properties))
    },
    console: options.defaultConsole,
    registry: options.defaultRegistry,
    onServing: async ({ address, config, cores, services }) => {
      if (!isEphemeral) await saveProtections(config, { ownsAuditLog })
      options.onStarted({
        bootstrap: clientAddressOf({ host: options.host ?? address.host, port: address.port }),
        directories: config.logDirs,
        corePorts: Array.from(
          { length: cores },
          (_, index) => address.port + index * config.get('odradek.cores.port.step')
        ),
        console: services?.console?.text,
        http: services?.http?.text,
        registry: services?.registry?.text,
        followed: services?.followed
      })
    }
  }

  if (options.join === undefined) return runServer(server)
  return (await import('./join/run-joined.ts')).runJoined({ ...options, join: options.join }, server)
}

/**
 * Generates a cluster id if the quorum address is the built-in default, which refers to this node even if its listeners
 * were overridden.
 */
function newClusterIdFor(config: BrokerConfig, file: string | undefined, properties: object): string | undefined {
  const name = 'controller.quorum.bootstrap.servers'
  const isBuiltIn = file === undefined && config.staticTexts.get(name) === Reflect.get(properties, name)
  return isBuiltIn && config.quorumVoters.length === 0 ? randomUuid(randomBytes) : undefined
}

/**
 * Rejects a directory that holds unrelated files, without modifying it. Leftovers of an interrupted format are
 * accepted.
 */
async function checkDataFolder(path: string): Promise<void> {
  try {
    makePrivateFolder(path)
  } catch (error) {
    throw new OdradekError(
      'STORAGE_NO_DIRECTORY',
      `${path} cannot be created: ${(error as Error).message}; choose a different directory with --data`,
      {
        cause: error
      }
    )
  }

  if (existsSync(join(path, 'meta.properties'))) return
  if (existsSync(join(path, 'node-1')))
    throw new OdradekError(
      'DATA_DIR_FOREIGN',
      `${path} holds a cluster: start it with --brokers N, or choose a different directory with --data`
    )
  if (await isHalfFormatted(nodeDisk, path)) return
  throw new OdradekError(
    'DATA_DIR_FOREIGN',
    `${path} holds files but no meta.properties, so it is not a data directory of Kafka; choose an empty or new one with --data`
  )
}
