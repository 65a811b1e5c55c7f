// connect-plugin-path: lists the connectors in packages and folders, with the output of Kafka's tool as far as npm
// packages allow.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseProperties } from '@odradek/config'
import { ConfigError } from '@odradek/connect'
import { importPlugins } from '@odradek/server/connect/import-plugins'
import { findPluginEntries } from '@odradek/server/connect/load-plugins'
import { type Arguments, parseCommandLine, programUsageError, UsageError } from '../tool/command-line.ts'
import type { CommandLine, Option } from '../tool/command-line-definition.ts'
import { processIo, type ToolIo } from '../tool/tool.ts'

const providers = { title: 'plugin providers' }
const locations: readonly Option[] = [
  {
    long: '--plugin-location',
    repeated: true,
    group: providers,
    help: 'The folder of one connector package.'
  },
  {
    long: '--plugin-path',
    repeated: true,
    group: providers,
    help: 'Packages, or folders of packages, separated by commas.'
  },
  { long: '--worker-config', repeated: true, group: providers, help: 'Use the plugin.path of this properties file.' }
]
const commandLine: CommandLine = {
  program: 'connect-plugin-path',
  description: 'Finds the connectors in npm packages and folders.',
  commandsTitle: 'subcommands',
  commandsDescription:
    'list prints each connector and whether it loads. sync-manifests changes nothing, because npm packages need no manifest.',
  commands: [
    { name: 'list', options: locations },
    {
      name: 'sync-manifests',
      options: [
        ...locations,
        {
          long: '--dry-run',
          flag: true,
          help: 'Accepted for existing scripts. Nothing is written in any case.'
        },
        {
          long: '--keep-not-found',
          flag: true,
          help: 'Accepted for existing scripts, and ignored.'
        }
      ]
    }
  ]
}

const COLUMNS = [
  'pluginName',
  'firstAlias',
  'secondAlias',
  'pluginVersion',
  'pluginType',
  'isLoadable',
  'hasManifest',
  'pluginLocation'
]
const NONE = 'N/A'
/** Apache Kafka's tool has this exit code too: its parser treats --help as an error. */
const USAGE_EXIT_CODE = 1
const FAILURE_EXIT_CODE = 2

export async function main(argv: readonly string[], io: ToolIo = processIo): Promise<number> {
  try {
    const parsed = parseCommandLine(commandLine, argv)
    if ('help' in parsed) {
      io.out(parsed.help)
      return USAGE_EXIT_CODE
    }
    const items = pluginLocations(parsed.arguments, io)
    if (parsed.command === 'list') await list(items, io)
    else sync(items, parsed.arguments.has('--dry-run'), io)
    return 0
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof ConfigError)) throw error
    io.err(`${error.message}\n`)
    return error instanceof UsageError ? USAGE_EXIT_CODE : FAILURE_EXIT_CODE
  }
}

/** The plugin locations from the command line. */
function pluginLocations(args: Arguments, { cwd }: ToolIo): string[] {
  if (locations.every(({ long }) => !args.has(long))) {
    throw programUsageError(
      commandLine,
      'Must specify at least one --plugin-location, --plugin-path, or --worker-config'
    )
  }
  const configured = args.values('--worker-config').flatMap((file) => {
    let path: string | undefined
    try {
      path = parseProperties(readFileSync(resolve(cwd, file))).get('plugin.path')
    } catch {
      throw new ConfigError(`Unable to read worker config at ${file}`)
    }
    return path === undefined ? [] : splitPath(path, 'plugin.path')
  })
  const paths = args.values('--plugin-path').flatMap((path) => splitPath(path, '--plugin-path'))
  for (const location of args.values('--plugin-location')) {
    if (statSync(resolve(cwd, location), { throwIfNoEntry: false }) === undefined) {
      throw new ConfigError(`Specified location ${location} does not exist`)
    }
  }
  return [...new Set([...paths, ...configured, ...args.values('--plugin-location')])]
}

function splitPath(path: string, setting: string): string[] {
  if (path.trim() === '') throw new ConfigError(`'${setting}' must not be empty.`)
  const items = path.split(',').map((item) => item.trim())
  if (items.includes('')) throw new ConfigError(`'${setting}' values must not be empty.`)
  return items
}

async function list(items: readonly string[], io: ToolIo): Promise<void> {
  const print = (columns: readonly unknown[]): void => io.out(`${columns.join('\t')}\n`)
  let total = 0
  let loadable = 0
  print(COLUMNS)
  for (const item of items) {
    warnAboutJars(item, io)
    for (const entry of findPluginEntries(item)) {
      try {
        for (const { name, aliases = [], version, type } of await importPlugins(entry)) {
          print([name, aliases[0] ?? NONE, aliases[1] ?? NONE, version, type, true, true, entry])
          loadable++
          total++
        }
      } catch (error) {
        print([item, NONE, NONE, 'undefined', NONE, false, true, entry])
        io.err(`${entry} cannot be loaded: ${(error as Error).message}\n`)
        total++
      }
    }
  }
  io.out(`\nTotal plugins:      \t${total}\nLoadable plugins:   \t${loadable}\nCompatible plugins: \t${loadable}\n`)
}

/**
 * Does nothing but report: a package declares its connectors in package.json, so there are no manifests to synchronize.
 */
function sync(items: readonly string[], isDryRun: boolean, io: ToolIo): void {
  if (isDryRun) io.out('Dry run started: No changes will be committed.\n')
  io.out('Scanning for plugins...\n')
  for (const item of items) {
    warnAboutJars(item, io)
    findPluginEntries(item)
  }
  io.err('Packages with "odradek": "connector" in their package.json are found as they are: they have no manifests.\n')
  io.out('No changes required.\n')
}

function warnAboutJars(item: string, { cwd, err }: ToolIo): void {
  const path = resolve(cwd, item)
  const stat = statSync(path, { throwIfNoEntry: false })
  const names = stat?.isDirectory() === true ? readdirSync(path, { recursive: true, encoding: 'utf8' }) : [path]
  const jars = names.filter((name) => name.endsWith('.jar')).length
  if (jars > 0)
    err(
      `${item} has ${jars} jar(s): connectors for Java run in workers of Apache Kafka only, which may be in the same cluster.\n`
    )
}
