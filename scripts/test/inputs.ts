// Decides which edits can change the result of a test file. An edit of the product's sources keeps the saved results of
// the end-to-end tests of other areas, except for those of the gate. Four other kinds of input are read by few tests,
// and an edit of one of them keeps the results of the rest. Every test depends on all remaining files, the `code`.
//
// A test counts as a reader if it mentions the input, or if a support file or script that it names by path does, directly
// or through others. That finds too many readers rather than too few, and includes what their child processes read.
import { posix } from 'node:path'
import { AREAS, findAreas } from './areas.ts'
import { isTestFile, testKind } from './test-files.ts'
import { isInGate } from './tiers.ts'

export type Input = 'code' | `product of ${string}` | 'tests' | 'documents' | 'version' | 'releases'

const MENTIONS = {
  tests: /\.(test|sim|e2e)\.ts\b|known\.tsv|counts\.json/,
  documents: /\.md\b|\bdocs\b|llms\.txt/,
  version: /\bVERSION\b|scripts\/build\/|Chart\.yaml|Dockerfile|\bhelm\b/,
  releases: /\brelease\//
} as const

/** The product reads no document and no fixture. */
const PRODUCT = /^packages\/[^/]+\/[^/]+\/(src|bin)\//
/** These walk through the checkout, or clone it. */
const READS_EVERYTHING = /^test\/(house|release)\//

/** These only decide which tests run, check them, or list their results. */
const TEST_TABLES =
  /^scripts\/(mutants\/by-package\/|test\/(tiers\.ts|measured\/costs\.tsv)$)|^test\/conformance\/(known\.tsv|counts\.json)$/

const productOf = (area: string): Input => `product of ${area}`

/** The copies of the version are parts of other files, so no file has that kind. */
export function classifyFile(file: string): Input[] {
  if (isTestFile(file) || TEST_TABLES.test(file)) return ['tests']
  if (file.startsWith('test/release/')) return ['releases']
  if (file.endsWith('.md') || file === 'llms.txt') return ['documents']

  const areas = PRODUCT.test(file) ? findAreas(file) : []
  return areas.length > 0 ? areas.map(productOf) : ['code']
}

export class TestInputs {
  readonly #scripts: ReadonlyMap<string, string>
  readonly #parsed = new Map<string, { mentioned: Input[]; named: string[] }>()

  /** `scripts` has the text of each JavaScript and TypeScript file. */
  constructor(scripts: ReadonlyMap<string, string>) {
    this.#scripts = scripts
  }

  /** `name` is a test file, or a static check. The inputs of a test also include its own file. */
  list(name: string): Input[] {
    if (!isTestFile(name)) return ['code', ...AREAS.map(productOf), 'tests', 'documents', 'version', 'releases']

    const areas = testKind(name) === 'e2e' && !isInGate(name) ? findAreas(name) : AREAS
    const inputs = new Set<Input>(['code', ...areas.map(productOf)])
    // Clients send the version to brokers, which the gate tests often enough.
    if (isInGate(name)) inputs.add('version')
    if (isInGate(name) && READS_EVERYTHING.test(name)) inputs.add('tests')
    if (READS_EVERYTHING.test(name)) inputs.add('documents').add('version').add('releases')

    // The loop also visits the files that it adds.
    const reached = new Set([name])
    for (const file of reached) {
      const { mentioned, named } = this.#parse(file)
      for (const input of mentioned) inputs.add(input)
      for (const other of named) reached.add(other)
    }
    return [...inputs]
  }

  #parse(file: string) {
    const known = this.#parsed.get(file)
    if (known !== undefined) return known

    const code = (this.#scripts.get(file) ?? '').replaceAll(/^\s*(\/\/|\/?\*).*/gm, '')
    const mentioned = Object.entries(MENTIONS).flatMap(([input, words]) => (words.test(code) ? (input as Input) : []))
    const named = [...new Set(code.match(/[\w./-]+\.(ts|m?js)\b/g))]
      .flatMap((path) => [posix.join(posix.dirname(file), path), path.replace(/^[./]+/, '')])
      .filter((path) => this.#scripts.has(path) && !PRODUCT.test(path))
    this.#parsed.set(file, { mentioned, named })
    return { mentioned, named }
  }
}
