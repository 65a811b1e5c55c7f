// Creates the clients for odradek apply and odradek export: Kafka, the schema registry and a Connect worker.
import { clientEnvironment } from '@odradek/cli/tool'
import type { ApplyClients } from '@odradek/operations/apply'
import { Kafka } from '@odradek/queue'
import { parseJaasSection } from '@odradek/security'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { type Arguments, usageError } from './arguments.ts'
import { adminSettings, withKafka } from './connect.ts'
import type { CommandIo } from './io.ts'
import { openRegistry } from './registry.ts'

type CommandClients = ApplyClients & { readonly world: World }

export function withApplyClients(
  args: Arguments,
  io: CommandIo,
  needsRegistry: (settings: Readonly<Record<string, string>>) => boolean,
  use: (clients: CommandClients, brokers: string, kafka: Kafka) => Promise<number>
): Promise<number> {
  const connectUrl = args.text('connect')
  if (connectUrl !== undefined && !/^https?:\/\//i.test(connectUrl)) {
    throw usageError('--connect must be an http or https URL')
  }

  return withKafka(args, io, async (kafka, settings, brokers) => {
    const adminConfig = await adminSettings(settings)

    // Queues use a separate, silent `Kafka`, because they would warn about each change that the plan already showed.
    const silent = { isEnabled: () => false, log() {} }
    await using queueKafka = new Kafka({ ...adminConfig, brokers, ...clientEnvironment(io, silent) })

    const clients: CommandClients = {
      admin: kafka.admin(adminConfig),
      world: io.world ?? createNodeWorld({ logLevel: 'OFF' }),
      openQueue: (name, { results, ...shape }) =>
        results ? queueKafka.queue(name, { ...shape, results }) : queueKafka.queue(name, shape),
      registry: needsRegistry(settings) ? await openRegistry(args, io) : undefined,
      connectUrl,
      ...findCaller(settings)
    }
    return await use(clients, brokers, kafka)
  })
}

/** Empty if the broker derives the principal from a certificate, a Kerberos ticket or a token. */
function findCaller(settings: Readonly<Record<string, string>>): Pick<ApplyClients, 'caller' | 'callerPassword'> {
  const protocol = settings['security.protocol']?.toUpperCase() ?? 'PLAINTEXT'
  if (protocol === 'PLAINTEXT') return { caller: 'User:ANONYMOUS' }
  if (!protocol.startsWith('SASL') || !/^(PLAIN|SCRAM)/i.test(settings['sasl.mechanism'] ?? '')) return {}

  const { username, password, tokenauth } = parseJaasSection(settings['sasl.jaas.config'] ?? '')[0]?.options ?? {}
  return username === undefined || tokenauth === 'true' ? {} : { caller: `User:${username}`, callerPassword: password }
}
