// Kafka 2 options that still appear in books, but that Kafka 4 has removed. They are replaced by their current
// equivalents, with a warning. A command line that Kafka 4 accepts never changes its meaning.
import type { OptionSpec } from '../tool/options.ts'
import { ToolError, type ToolIo } from '../tool/tool.ts'

const successors: ReadonlyMap<string, string> = new Map([
  ['zookeeper', 'bootstrap-server'],
  ['authorizer-properties', 'bootstrap-server'],
  ['broker-list', 'bootstrap-server'],
  ['whitelist', 'include']
])

/** Rejects with a ToolError if no broker is registered in ZooKeeper. */
export async function withoutOldOptions(
  specs: readonly OptionSpec[],
  argv: readonly string[],
  io: ToolIo
): Promise<readonly string[]> {
  const findSpec = (name: string | undefined): OptionSpec | undefined => specs.find((spec) => spec.name === name)
  const parts = argv.map((argument) => /^--?([^=]*)(?:=(.*))?$/s.exec(argument) ?? [])
  const replaced: string[] = []
  for (let index = 0; index < argv.length; index++) {
    const [, name, attached] = parts[index]
    const spec = findSpec(name)
    const successor = successors.get(name)
    const value = attached ?? argv[index + 1]
    if (spec !== undefined || findSpec(successor) === undefined || value === undefined) {
      replaced.push(argv[index])
      // The value of a known option stays as it is, even if it looks like an old option.
      if (spec?.argument !== undefined && !spec.argument.isOptional && !attached && index + 1 < argv.length)
        replaced.push(argv[++index])
      continue
    }
    if (attached === undefined) index++
    io.err(`WARN Kafka 4 has no option --${name}: use --${successor}\n`)
    if (parts.some(([, other]) => other === successor)) continue
    const isZooKeeper = name === 'zookeeper' || name === 'authorizer-properties'
    replaced.push(`--${successor}`, isZooKeeper ? await brokersAt(value.replace(/^zookeeper\.connect=/, '')) : value)
  }
  return replaced
}

async function brokersAt(servers: string): Promise<string> {
  const [{ createNodeWorld }, { registeredBrokers }] = await Promise.all([
    import('@odradek/world/node'),
    import('@odradek/server/plugin-commands').then((plugins) => plugins.loadZooKeeperBrokers())
  ])
  const addresses = await registeredBrokers(createNodeWorld({ logLevel: 'OFF' }), servers)
  if (addresses.length > 0) return addresses.join(',')
  throw new ToolError(
    `No broker is registered at ${servers}: start one, or correct the chroot. This command works through the brokers.`
  )
}
