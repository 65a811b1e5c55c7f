// Decides which tests of a release show public behaviour.
//
// A test qualifies if, together with its support files, it imports from the product only public names and the harness
// below. Imports of types do not count.
import { posix } from 'node:path'

/** The entry points that publish names of each package. */
const ENTRY_POINTS: Readonly<Record<string, readonly string[]>> = {
  odradek: ['odradek', 'odradek/http'],
  client: ['odradek'],
  embedded: ['odradek'],
  streams: ['odradek/streams'],
  kafkajs: ['odradek/kafkajs'],
  connect: ['odradek/connect'],
  'schema-registry': ['@odradek/schema-registry']
}

/** These simulate machines, and speak Kafka's protocol. */
const HARNESS_PACKAGES = /^@odradek\/(testkit|world|base|protocol)(\/|$)/
/** These assemble brokers from private parts, so they come from the current checkout, as the packages do. */
export const HARNESS_FILES = ['test/cluster/sim-cluster.ts', 'packages/broker/test/support/test-broker.ts']
/** These start a broker, the HTTP service or the `odradek` command in the process of the test. */
const HARNESS_NAMES: Readonly<Record<string, readonly string[]>> = {
  broker: ['BrokerServer', 'isNodeClientId'],
  config: ['loadBrokerConfig'],
  metadata: ['formatStorage'],
  embedded: ['RequestFaults', 'injectInto'],
  'rest-server': ['RestService', 'readRestSettings'],
  odradek: ['main']
}

const IMPORT = /^(?:import|export) (?!type )(?:([\w\s{},*]+) from )?'([^']+)'|\bawait import\('([^']+)'\)/gm

/** As in names.json: the names of each entry point, separated by commas. */
export type PublicNames = Readonly<Record<string, string>>

export interface TestModule {
  /** Imports each public name from its entry point, so that the product's files may move. */
  readonly source: string
  readonly supportFiles: readonly string[]
  readonly privateImports: readonly string[]
}

export function analyzeModule(module: { file: string; source: string }, publicNames: PublicNames): TestModule {
  const supportFiles: string[] = []
  const privateImports: string[] = []

  const source = module.source.replace(IMPORT, (statement, clause = '*', fixed?: string, dynamic = '') => {
    const specifier = fixed ?? dynamic
    const isRelative = specifier.startsWith('.')
    const path = isRelative ? posix.join(posix.dirname(module.file), specifier) : specifier
    const owner = /^packages\/([\w-]+)\/(?:src|bin)\//.exec(path)?.[1] ?? /^@odradek\/([\w-]+)/.exec(path)?.[1]
    if (owner === undefined && isRelative && !HARNESS_FILES.includes(path)) supportFiles.push(path)
    if (owner === undefined || path in publicNames || HARNESS_PACKAGES.test(path)) return statement

    const areAllIn = (known: readonly string[] = []) => parseNames(clause).every((name) => known.includes(name))
    const entryPoint = ENTRY_POINTS[owner]?.find((entry) => areAllIn(publicNames[entry]?.split(', ')))
    if (entryPoint !== undefined) return statement.replace(`'${specifier}'`, `'${entryPoint}'`)

    if (!areAllIn(HARNESS_NAMES[owner])) privateImports.push(path)
    return statement
  })
  return { source, supportFiles, privateImports }
}

function parseNames(clause: string): string[] {
  const firstWords = clause.split(/[{},]/).map((part) => part.trim().split(' ')[0])
  return firstWords.filter((word) => word !== '' && word !== 'type')
}

/** Returns the test and its support files by path, or undefined if the test does not qualify. */
export function collectPublicTest(
  file: string,
  load: (file: string) => TestModule
): Map<string, TestModule> | undefined {
  const modules = new Map([[file, load(file)]])
  for (const { supportFiles, privateImports } of modules.values()) {
    if (privateImports.length > 0) return undefined
    for (const path of supportFiles) if (!modules.has(path)) modules.set(path, load(path))
  }
  return modules
}
