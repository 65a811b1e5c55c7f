// Opens the schema registry client for a command.
import { once } from 'node:events'
import { connect } from 'node:net'
import { checkSameCluster, connectRegistry, DEFAULT_REGISTRY, isDefaultCluster } from '@odradek/cli/registry-access'
import type { SchemaRegistry } from '@odradek/schema-registry'
import { type Arguments, usageError } from './arguments.ts'
import { connectionSettings, resolveConfigProviders } from './connect.ts'
import type { CommandIo } from './io.ts'

export const registryOption = {
  registry: {
    value: 'URL',
    help: "the schema registry; may contain user:password@ (default: schema.registry.url, ODRADEK_SCHEMA_REGISTRY, http://127.0.0.1:8081 if it is the cluster's)"
  }
}

/** `isAlone` is for a command that reads and writes no records, and so works without a broker. */
export async function openRegistry(args: Arguments, io: CommandIo, { isAlone = false } = {}): Promise<SchemaRegistry> {
  const { brokers, settings } = await resolveConfigProviders(await connectionSettings(args, io), io)
  const url = args.text('registry') ?? settings['schema.registry.url'] ?? io.env.ODRADEK_SCHEMA_REGISTRY
  if (url) return await connectRegistry(url, settings, io)
  const option = ['brokers', 'profile', 'command-config'].find((name) => args.has(name))
  if (option !== undefined)
    throw usageError(`--${option} does not choose a schema registry: use --registry, or set schema.registry.url`)
  const registry = await connectRegistry(DEFAULT_REGISTRY, settings, io)
  if (isAlone && isDefaultCluster(brokers) && !(await isListening(brokers))) return registry
  await checkSameCluster(registry, { ...settings, 'bootstrap.servers': brokers }, io).catch((error) => {
    throw error.code === 'USAGE' ? usageError(`${error.message}, --registry or ODRADEK_SCHEMA_REGISTRY`) : error
  })
  return registry
}

function isListening(address: string): Promise<boolean> {
  const [host, port] = address.split(':')
  const socket = connect(Number(port), host)
  return once(socket, 'connect')
    .then(
      () => true,
      () => false
    )
    .finally(() => socket.destroy())
}
