// kafka-broker-api-versions: the requests that each broker knows. Flags, output and exit codes are those of Kafka's
// tool.

import { javaStringHash } from '@odradek/base'
import type { Admin, Node } from '@odradek/client'
import { combinedHash, mapOrder } from '../java.ts'
import { printApiVersions } from '../tool/api-versions.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec, type Options } from '../tool/options.ts'
import { runOptionsTool } from '../tool/options-tool.ts'
import { processIo, ToolError, type ToolIo, withAdmin } from '../tool/tool.ts'

const specs: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'command-config',
    argument: { type: 'String', name: 'command config property file' },
    description: CLIENT_FILE_HELP
  },
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server(s) to use for bootstrapping' },
    description: `${BROKERS_HELP} Required.`
  }
]

const purpose = `Prints each broker with the requests and request versions that it supports.

Example:
  kafka-broker-api-versions --bootstrap-server localhost:9092
`

export function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  return runOptionsTool({ specs, purpose, run }, argv, io)
}

async function run(options: Options, io: ToolIo): Promise<number> {
  options.require('bootstrap-server')
  const bootstrapServer = options.value('bootstrap-server') as string
  // Kafka's tool uses a different client here, with a shorter timeout.
  const defaults = { 'request.timeout.ms': '5000', 'default.api.timeout.ms': '5000' }
  const target = { bootstrapServer, commandConfig: options.value('command-config'), defaults }
  await withAdmin(target, io, async (admin) => {
    await printApiVersions(admin, await listBrokers(admin, bootstrapServer), io)
  })
  return 0
}

async function listBrokers(admin: Admin, bootstrapServer: string): Promise<readonly Node[]> {
  try {
    return mapOrder((await admin.describeCluster()).nodes, nodeHash)
  } catch (error) {
    if ((error as { code?: string }).code !== 'REQUEST_TIMED_OUT') throw error
    const tried = bootstrapServer
      .split(',')
      .map((address, index) => `${address.trim()} (id: ${-1 - index} rack: null isFenced: false)`)
    throw new ToolError(`Request METADATA failed on brokers [${tried.join(', ')}]`, 'java.lang.RuntimeException')
  }
}

const FALSE_HASH = 1237

function nodeHash({ host, id, port, rack }: Node): number {
  return combinedHash(javaStringHash(host), id, port, rack === null ? 0 : javaStringHash(rack), FALSE_HASH)
}
