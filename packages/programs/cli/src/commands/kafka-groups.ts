// kafka-groups: lists groups of all types. Flags, output and exit codes are those of Kafka's tool.

import type { GroupListing } from '@odradek/client'
import { listGroups, typeName } from '../groups/listing.ts'
import { BROKERS_HELP } from '../tool/help-texts.ts'
import { adminConfigOption, helpAndVersion, type OptionSpec, type Options } from '../tool/options.ts'
import { oneAction, reportFailure, runOptionsTool } from '../tool/options-tool.ts'
import { processIo, ToolError, type ToolIo, withAdmin } from '../tool/tool.ts'

const specs: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    isRequired: true,
    description: BROKERS_HELP
  },
  adminConfigOption,
  { name: 'list', description: 'Print the id, type and protocol of each group. Required.' },
  {
    name: 'group-type',
    argument: { type: 'String', name: 'type' },
    description: 'List only this type: classic, consumer, share or streams.'
  },
  {
    name: 'protocol',
    argument: { type: 'String', name: 'protocol' },
    description: 'List only the groups with this protocol, such as consumer or connect.'
  },
  {
    name: 'consumer',
    description: 'List only consumer groups, of either type, including those that only store offsets.'
  },
  { name: 'share', description: 'List only share groups.' },
  { name: 'streams', description: 'List only streams groups.' }
]

const purpose = `Lists the consumer, share, streams and other groups of a cluster.

Example:
  kafka-groups --bootstrap-server localhost:9092 --list
`

export function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  return runOptionsTool({ specs, purpose, malformed: 'with table', run }, argv, io)
}

async function run(options: Options, io: ToolIo): Promise<number> {
  oneAction(options, ['list'], 'Command must include exactly one action: --list.')
  const type = options.value('group-type')?.toLowerCase()
  if (type !== undefined && !['classic', 'consumer', 'share', 'streams'].includes(type))
    throw new ToolError('--group-type must be a valid group type.')
  options.exclude('consumer', ['group-type', 'protocol', 'share', 'streams'])
  options.exclude('share', ['consumer', 'group-type', 'protocol', 'streams'])
  options.exclude('streams', ['consumer', 'group-type', 'protocol', 'share'])
  const shows = filter(options, type)
  const target = { bootstrapServer: options.value('bootstrap-server'), commandConfig: options.value('command-config') }
  return await withAdmin(target, io, async (admin) => {
    const list = async (): Promise<void> => print((await listGroups(admin)).filter(shows), io)
    return await reportFailure(io, { what: 'groups', logger: 'org.apache.kafka.tools.GroupsCommand' }, list())
  })
}

function filter(options: Options, wantedType: string | undefined): (group: GroupListing) => boolean {
  const wantedProtocol = options.value('protocol')
  return ({ type, protocol }) => {
    if (wantedType !== undefined)
      return type === wantedType && (wantedProtocol === undefined || protocol === wantedProtocol)
    if (wantedProtocol !== undefined) return protocol === wantedProtocol
    if (options.has('consumer')) return protocol === 'consumer' || protocol === '' || type === 'consumer'
    if (options.has('share')) return type === 'share'
    return !options.has('streams') || type === 'streams'
  }
}

function print(groups: readonly GroupListing[], io: ToolIo): void {
  const rows = groups.map(({ groupId, type, protocol }) => [groupId, typeName(type, ''), protocol])
  const width = Math.max(20, ...rows.flat().map(({ length }) => length))
  io.out(`${['GROUP', 'TYPE', 'PROTOCOL'].map((name) => name.padEnd(width)).join(' ')}\n`)
  for (const row of rows) io.out(`${row.map((cell) => `${cell.padEnd(width)} `).join('')}\n`)
}
