// odradek cluster recover and odradek node rejoin: recovery from a lost quorum. Both work on a stopped node's files.
import { resolve } from 'node:path'
import type { RecoveryPlan } from '@odradek/metadata/recovery'
import { corePath, markedCores } from '@odradek/server/core-markers'
import { createNodeProviderSources, createNodeWorld, nodeDisk } from '@odradek/world/node'
import { type Arguments, usageError, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { wholeNumber } from './support/positions.ts'

const NOTHING_CHANGED = 'Nothing was changed.\n'

const SUPERSEDED =
  'WARNING: The quorum was recovered on another node before. Start this one as the quorum only if that cluster is lost.\n'

const nodeOptions = {
  data: { value: 'DIR', help: 'the directory with the metadata log of this node (default ./data)' },
  config: { value: 'FILE', help: 'the server.properties of this node, in place of --data' },
  'dry-run': { help: 'show what would happen, change nothing' }
}

export const recover: Verb = {
  spec: {
    usage: 'cluster recover --lost IDS',
    about:
      'Makes this stopped node the only voter, after a majority of the voters is permanently lost.\n' +
      'Stop all nodes, compare the survivors with --dry-run, and run it on one of them.',
    options: {
      lost: { value: 'IDS', isMany: true, help: 'all nodes that are gone with their disks, as in 1,2; or none' },
      from: { value: 'DIR', isMany: true, help: "a copy of another survivor's metadata, which is used if it is newer" },
      again: { help: 'another node was recovered earlier and is also lost: continue above its epochs' },
      ...nodeOptions
    }
  },
  async run(args, io) {
    const lost = parseLost(args.texts('lost'))
    const node = await findNode(args, io)
    const otherCopies = args.texts('from').map((path) => resolve(io.cwd, path))

    const { recoverQuorum } = await import('@odradek/metadata/recovery')
    const request = { ...node, lost, otherCopies, isAgain: args.has('again') }
    const outcome = await recoverQuorum(createNodeWorld({ logLevel: 'OFF' }), request)

    if (outcome.state === 'recoveredBefore') {
      io.out(`This node is already recovered: start it. ${NOTHING_CHANGED}`)
      return 0
    }

    if (outcome.state === 'continued') io.out('An interrupted recovery continues, with the options of its first run.\n')
    else io.out(describePlan(outcome.plan))

    if (outcome.state === 'recovered' && outcome.plan.isSuperseded) io.err(SUPERSEDED)

    if (node.isDryRun) {
      io.out(NOTHING_CHANGED)
      return 0
    }
    io.out(`This node is now the only voter. Its earlier metadata is kept in ${outcome.keptIn}.\n${NEXT_STEPS}`)
    return 0
  }
}

const NEXT_STEPS = `
Recover no other node. Next:
  1. Start this node as before. If it was only a broker, add --voter, or the role and the listener of a controller.
  2. Start the other survivors. A partition gets a leader when all its surviving replicas run.
  3. Replace each lost node: odradek start --host NAME --join THIS_BROKER --replace ID, with --voter until three vote.
     Producers with acks=all wait until min.insync.replicas replicas are in sync.
     Retention and compaction can pause until each lost node is replaced or removed.
  4. Restart producers that fail with OUT_OF_ORDER_SEQUENCE_NUMBER. Their last records were lost.
`

export const rejoin: Verb = {
  spec: {
    usage: 'node rejoin',
    about: 'Archives the outdated metadata of this stopped voter, after the quorum was recovered without it.',
    options: nodeOptions
  },
  async run(args, io) {
    const node = await findNode(args, io)
    const { prepareRejoin } = await import('@odradek/metadata/recovery')
    const { nodeId, keptIn } = await prepareRejoin(nodeDisk, node)

    if (keptIn !== undefined) io.out(`The outdated metadata ${node.isDryRun ? 'would be' : 'is'} kept in ${keptIn}.\n`)
    if (node.isDryRun) {
      io.out(NOTHING_CHANGED)
      return 0
    }

    const startWith = args.has('config')
      ? 'controller.quorum.auto.join.enable=true'
      : `--voter --join BROKER --replace ${nodeId}`
    io.out(
      `Node ${nodeId} can rejoin: start it with ${startWith}.\n` +
        'Its replicas then follow the current leaders. Records that the leaders lack move to folders that end in -stray.\n' +
        'odradek doctor DIR lists the folders, and odradek topic salvage sends their records to a topic.\n'
    )
    return 0
  }
}

function parseLost(texts: readonly string[]): number[] {
  const list = texts.join(',')
  if (list === 'none') return []

  const ids = list.split(',').map((text) => wholeNumber(text.trim()))
  if (ids.some(Number.isNaN))
    throw usageError('Specify the ids of all nodes that are permanently lost, as in --lost 1,2')
  return ids
}

async function findNode(args: Arguments, io: CommandIo) {
  if (args.has('brokers') || args.has('profile')) {
    throw usageError(
      'This command changes files on this machine: specify the node with --data or --config, not a cluster'
    )
  }
  if (args.has('config') && args.has('data'))
    throw usageError('Specify the node with --data or with --config, not both')

  const file = args.text('config')
  const config = file === undefined ? undefined : await readConfig(resolve(io.cwd, file), io)
  const directory = resolve(io.cwd, config?.metadataLogDir ?? args.text('data') ?? 'data')
  const cores = markedCores(directory).map((core) => corePath(directory, core))

  return { config, directories: [directory, ...cores], isDryRun: args.has('dry-run') }
}

async function readConfig(path: string, { env }: CommandIo) {
  const { loadBrokerConfig } = await import('@odradek/config')
  const { readProperties } = await import('@odradek/server/properties-file')
  return loadBrokerConfig({ properties: readProperties(path), env, providers: createNodeProviderSources() }).config
}

function describePlan({ voter, formerVoters, copies, survivors, outOfSync, withoutReplica }: RecoveryPlan): string {
  const lines = [
    `This is node ${voter.id}. The voters were ${formerVoters.join(', ')}. Its metadata, the newest first:`
  ]

  for (const { directory, image, isDamaged } of copies) {
    const { epoch, offset, timestampMs } = image.provenance
    const position = `epoch ${epoch}, offset ${offset}, ${new Date(timestampMs).toISOString()}`
    lines.push(
      `  ${position}, ${image.topicIds.size} topics, in ${directory}${isDamaged ? ' (DAMAGED after that)' : ''}`
    )
  }

  lines.push(
    survivors.length === 0
      ? 'No other node survives.'
      : `Other survivors: ${survivors.join(', ')}. The best copy has the highest epoch, and then the highest offset.`,
    '',
    'What may be lost:',
    '  Changes to topics, settings, users and ACLs after that time. Check retention settings and revoked permissions.',
    '  Records of ANY partition, even with acks=all, if the cluster kept running without the survivors after that time.',
    `  Partitions whose surviving replicas were already behind at that time: ${outOfSync.toSorted().join(', ') || 'none'}`,
    `  Partitions without a surviving replica: ${withoutReplica.toSorted().join(', ') || 'none'}`
  )
  return `${lines.join('\n')}\n\n`
}
