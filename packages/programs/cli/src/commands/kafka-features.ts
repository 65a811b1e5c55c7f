// kafka-features: prints and changes the feature levels of a cluster. Works like Kafka's tool.

import { OdradekError } from '@odradek/base'
import type { Admin, FeatureUpdate } from '@odradek/client'
import { executionException, wrapped } from '../java.ts'
import { type Arguments, parseCommandLine, UsageError } from '../tool/command-line.ts'
import type { CommandLine, Option } from '../tool/command-line-definition.ts'
import { bootstrapOptions, parseTarget } from '../tool/command-line-tool.ts'
import { CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { call, messageOf, processIo, ToolError, type ToolIo, unreachable, withAdmin } from '../tool/tool.ts'

const METADATA_VERSION = 'metadata.version'
const feature = (help: string, required?: true): Option => ({ long: '--feature', repeated: true, required, help })

const changes: readonly Option[] = [
  { long: '--metadata', help: 'Deprecated. Change only metadata.version, to a release such as 4.3-IV0.' },
  {
    long: '--release-version',
    help: 'Set every feature to its level in a release, such as 4.3. version-mapping prints these levels.'
  },
  feature('A feature and its new level, such as group.version=1. Repeatable.')
]
const unsafe: Option = {
  long: '--unsafe',
  flag: true,
  help: 'Ask the controller to proceed even if metadata would be lost.'
}
const dryRun: Option = {
  long: '--dry-run',
  flag: true,
  help: 'Report whether the change is possible, without making it.'
}

const commandLine: CommandLine = {
  program: 'kafka-features',
  description: 'Prints and changes the feature levels of a cluster, such as metadata.version.',
  example: 'kafka-features --bootstrap-server localhost:9092 describe',
  options: [...bootstrapOptions({ isExclusive: true }), { long: '--command-config', help: CLIENT_FILE_HELP }],
  commands: [
    {
      name: 'describe',
      help: 'Print the supported and the active level of each feature.',
      options: [
        {
          long: '--node-id',
          type: 'Integer',
          help: 'Ask this node instead of any node. Supported levels can differ during an upgrade.'
        }
      ]
    },
    {
      name: 'upgrade',
      help: 'Raise feature levels.',
      options: [...changes, dryRun]
    },
    {
      name: 'downgrade',
      help: 'Lower feature levels.',
      options: [...changes, unsafe, dryRun]
    },
    {
      name: 'disable',
      help: 'Set features to level 0.',
      options: [feature('The name of a feature. Repeatable.'), unsafe, dryRun]
    },
    {
      name: 'version-mapping',
      help: 'Print the feature levels of a release. Needs no cluster.',
      options: [
        {
          long: '--release-version',
          help: 'A release from 3.3-IV3 on; 4.4-IV2 if absent.'
        }
      ]
    },
    {
      name: 'feature-dependencies',
      help: 'Print what a feature level requires of other features. Needs no cluster.',
      options: [feature('A feature and its level, such as group.version=1. Repeatable.', true)]
    }
  ]
}

const offline = ['version-mapping', 'feature-dependencies']

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const parsed = parseCommandLine(commandLine, argv)
    if ('help' in parsed) {
      io.out(parsed.help)
      return 0
    }
    const { command, arguments: args } = parsed
    if (!offline.includes(command) && !args.has('--bootstrap-server') && !args.has('--bootstrap-controller')) {
      io.err(commandLineError('You must specify either --bootstrap-controller or --bootstrap-server.'))
      return 1
    }
    await run(command, args, io)
    return 0
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    io.err(error instanceof UsageError ? commandLineError(error.reason) : `${messageOf(error)}\n`)
    return 1
  }
}

/** Without a line break at the end, as in Kafka's tool. */
const commandLineError = (reason: string): string => `Command line error: ${reason}. Type --help for help.`

async function run(command: string, args: Arguments, io: ToolIo): Promise<void> {
  if (command === 'version-mapping') {
    const { versionMappingText } = await import('../release-features.ts')
    io.out(versionMappingText(args.value('--release-version')))
    return
  }
  if (command === 'feature-dependencies') return await printDependencies(args.values('--feature'), io)
  await withAdmin(parseTarget(args), io, async (admin) => {
    if (command === 'describe') return await describe(admin, args.integer('--node-id'), io)
    const updates = command === 'disable' ? disabled(args) : await changed(command, args, io)
    await update(admin, command, { updates, isDryRun: args.has('--dry-run') }, io)
  })
}

async function printDependencies(features: readonly string[], io: ToolIo): Promise<void> {
  const { dependenciesText } = await import('../release-features.ts')
  for (const text of features) {
    const { name, level } = nameAndLevel(text)
    const dependencies = dependenciesText(name, level)
    if (dependencies === undefined) throw new ToolError(`No feature:${name} with feature level ${level}`)
    io.out(dependencies)
  }
}

async function describe(admin: Admin, nodeId: number | undefined, io: ToolIo): Promise<void> {
  if (nodeId !== undefined && nodeId < 0) throw new ToolError(`Invalid node id ${nodeId}: must be non-negative.`)
  const found = await wrapped(call('describeFeatures', admin.describeFeatures({ nodeId })), executionException)
  const { metadataVersionByLevel } = await import('@odradek/protocol')
  const shown = (name: string, level: number): string =>
    (name === METADATA_VERSION ? (metadataVersionByLevel(level)?.name ?? `UNKNOWN ${level}`) : String(level)).padEnd(15)
  for (const name of [...found.supportedFeatures.keys()].sort()) {
    const { minVersion = 0, maxVersion = 0 } = found.supportedFeatures.get(name) ?? {}
    const finalized = found.finalizedFeatures.get(name)?.maxVersionLevel ?? 0
    const columns = [
      `Feature: ${name.padEnd(40)}`,
      `SupportedMinVersion: ${shown(name, minVersion)}`,
      `SupportedMaxVersion: ${shown(name, maxVersion)}`,
      `FinalizedVersionLevel: ${shown(name, finalized)}`,
      `Epoch: ${found.finalizedFeaturesEpoch ?? '-'}`
    ]
    io.out(`${columns.join('  ')}\n`)
  }
}

type Updates = Readonly<Record<string, FeatureUpdate>>
type UpgradeType = NonNullable<FeatureUpdate['upgradeType']>

const parseUpgradeType = (command: string, args: Arguments): UpgradeType => {
  if (command === 'upgrade') return 'UPGRADE'
  return args.has('--unsafe') ? 'UNSAFE_DOWNGRADE' : 'SAFE_DOWNGRADE'
}

const twice = (name: string): ToolError =>
  new ToolError(`Feature ${name} was specified more than once.`, 'java.lang.RuntimeException')

function disabled(args: Arguments): Updates {
  const updates: Record<string, FeatureUpdate> = {}
  for (const name of args.values('--feature')) {
    if (Object.hasOwn(updates, name)) throw twice(name)
    updates[name] = { maxVersionLevel: 0, upgradeType: parseUpgradeType('disable', args) }
  }
  return updates
}

async function changed(command: string, args: Arguments, io: ToolIo): Promise<Updates> {
  const metadata = args.value('--metadata')
  const release = args.value('--release-version')
  const upgradeType = parseUpgradeType(command, args)
  if (release !== undefined) {
    if (metadata !== undefined || args.has('--feature'))
      throw new ToolError('Can not specify `release-version` with other feature flags.')
    return await ofRelease(release, upgradeType)
  }
  const updates: Record<string, FeatureUpdate> = {}
  if (metadata !== undefined) {
    io.out(' `metadata` flag is deprecated and may be removed in a future release.\n')
    const { releaseNamed } = await import('../release-features.ts')
    updates[METADATA_VERSION] = { maxVersionLevel: releaseNamed(metadata).level, upgradeType }
  }
  for (const text of args.values('--feature')) {
    const { name, level } = nameAndLevel(text)
    if (level === 0 && upgradeType === 'UPGRADE')
      throw new ToolError(
        'The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided maxVersionLevel:0 is < 1.'
      )
    if (level < 0) throw new ToolError('Cannot specify a negative version level.')
    if (Object.hasOwn(updates, name)) throw twice(name)
    updates[name] = { maxVersionLevel: level, upgradeType }
  }
  return updates
}

async function ofRelease(release: string, upgradeType: UpgradeType): Promise<Updates> {
  const [{ releaseNamed }, { featureDefinitions }] = await Promise.all([
    import('../release-features.ts'),
    import('@odradek/protocol')
  ])
  const version = releaseNamed(release)
  const levels = featureDefinitions.map(({ name }): [string, number] => [name, version.defaults[name]])
  // A feature cannot be upgraded to 0.
  const wanted = levels.filter(([, level]) => upgradeType !== 'UPGRADE' || level > 0)
  return Object.fromEntries(
    [[METADATA_VERSION, version.level] as const, ...wanted].map(([name, maxVersionLevel]) => [
      name,
      { maxVersionLevel, upgradeType }
    ])
  )
}

function nameAndLevel(text: string): { name: string; level: number } {
  const fail = (why: string): ToolError =>
    new ToolError(`Can't parse feature=level string ${text}: ${why}`, 'java.lang.RuntimeException')
  const equals = text.indexOf('=')
  if (equals < 0) throw fail('equals sign not found.')
  const name = text.slice(0, equals).trim()
  const level = text.slice(equals + 1).trim()
  if (!/^[+-]?\d{1,5}$/.test(level) || (Number(level) << 16) >> 16 !== Number(level))
    throw fail(`unable to parse ${level} as a short.`)
  return { name, level: Number(level) }
}

async function update(
  admin: Admin,
  command: string,
  { updates, isDryRun }: { readonly updates: Updates; readonly isDryRun: boolean },
  io: ToolIo
): Promise<void> {
  const names = Object.keys(updates).sort()
  if (names.length === 0) throw new ToolError(`You must specify at least one feature to ${command}`)
  if (names.some((name) => name.trim() === '')) throw new ToolError('Provided feature can not be empty.')
  const { errors } = await admin.updateFeatures(updates, { validateOnly: isDryRun }).outcomes()
  for (const name of names) {
    const error = errors.get(name)
    const level = updates[name].maxVersionLevel
    const to = command === 'disable' ? '' : ` to ${level}`
    io.out(
      error === undefined
        ? `${name} ${isDryRun ? 'can be' : 'was'} ${command}d${to}.\n`
        : `${isDryRun ? 'Can' : 'Could'} not ${command} ${name}${to}. ${messageOf(unreachable('updateFeatures', error))}\n`
    )
  }
  if (errors.size > 0) throw new ToolError(`${errors.size} out of ${names.length} operation(s) failed.`)
}
