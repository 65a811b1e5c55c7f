// odradek export: prints a cluster in the form that odradek apply reads.
import type { ExportKind } from '@odradek/operations/apply'
import { connectOption } from './apply.ts'
import { type CommandSpec, parsePattern, readArguments, usageError } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { registryOption } from './support/registry.ts'

const KINDS: readonly ExportKind[] = ['topics', 'schemas', 'users', 'connectors']

export const spec: CommandSpec = {
  usage: 'export [KIND...]',
  about: `Prints a cluster as YAML for odradek apply, without secrets. A KIND is one of ${KINDS.join(', ')}. Default: topics and users, and the others if a registry or a worker is specified.`,
  options: {
    match: { value: 'PATTERN', help: 'only the names that match this regular expression' },
    ...registryOption,
    ...connectOption
  },
  most: KINDS.length
}

export async function exportCommand(argv: readonly string[], io: CommandIo): Promise<number> {
  const args = readArguments(spec, argv, io)
  if (args === undefined) return 0

  const unknown = args.rest.find((word) => !KINDS.includes(word as ExportKind))
  if (unknown !== undefined) throw usageError(`odradek export takes ${KINDS.join(', ')}, not ${unknown}`)
  const named = KINDS.filter((kind) => args.rest.includes(kind))
  const pattern = args.has('match') ? parsePattern(args.text('match')) : undefined

  const needsRegistry = (settings: Readonly<Record<string, string>>): boolean => {
    const isNamed = Boolean(args.text('registry') ?? settings['schema.registry.url'] ?? io.env.ODRADEK_SCHEMA_REGISTRY)
    return named.length === 0 ? isNamed : named.includes('schemas')
  }

  const { exportCluster } = await import('@odradek/operations/apply')
  const { withApplyClients } = await import('./support/apply-clients.ts')
  return await withApplyClients(args, io, needsRegistry, async (clients) => {
    const isReachable = { topics: true, users: true, schemas: clients.registry, connectors: clients.connectUrl }
    const kinds = named.length > 0 ? named : KINDS.filter((kind) => isReachable[kind])

    const { text, omissions } = await exportCluster(clients, kinds, { pattern })
    io.out(text)
    for (const omission of omissions) io.err(`Left out: ${omission}\n`)
    return 0
  })
}
