// Public methods of classes whose name occurs nowhere else. knip finds unused exports, but not these. The search is by
// name, so a method that shares its name with a used one is missed.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const METHOD = /^ {2}(?:(?:static|override|async|get|set) )*\*?([a-zA-Z]\w*)(?:<.*>)?\(/
const KEYWORDS = new Set(['constructor', 'if', 'for', 'while', 'switch', 'super'])
/**
 * Users call the methods of these classes, so a test counts as their caller. Elsewhere a method that only tests call is
 * dead.
 */
const LIBRARIES =
  /^packages\/\w+\/(client|queue|streams|outbox|kafkajs|embedded|schema-registry|opentelemetry|testkit|world\/src\/sim)\//
const TESTS = /(^|\/)test\/|^scripts\/mutants\//

/**
 * `texts` has the contents of all files by their paths. Returns `path: method` for the classes in the sources of
 * packages.
 */
export function findUnusedMethods(texts: ReadonlyMap<string, string>): string[] {
  const methods = [...texts]
    .filter(([file]) => /^packages\/[^/]+\/[^/]+\/src\//.test(file) && !file.includes('/generated/'))
    .flatMap(([file, text]) => declaredMethods(text).map((name) => ({ file, name })))
  const uses = new Map(methods.map(({ name }) => [name, { product: 0, tests: 0 }]))
  const count = (name: string, where: 'product' | 'tests', by: number): void => {
    const found = uses.get(name)
    if (found !== undefined) found[where] += by
  }
  for (const { name } of methods) count(name, 'product', -1)
  for (const [file, text] of texts) {
    const where = TESTS.test(file) ? 'tests' : 'product'
    for (const word of text.match(/[a-zA-Z]\w*/g) ?? []) count(word, where, 1)
  }
  const unused = methods.filter(({ file, name }) => {
    const { product = 0, tests = 0 } = uses.get(name) ?? {}
    return product === 0 && (tests === 0 || !(LIBRARIES.test(file) || isProbe(texts.get(file) ?? '', name)))
  })
  return [...new Set(unused.map(({ file, name }) => `${file}: ${name}`))]
}

/** A getter lets a test look at the state, and cannot be an action that the product has forgotten to take. */
const isProbe = (text: string, name: string): boolean => text.includes(`  get ${name}(`)

/** Relies on the formatter: a class begins and ends at the start of a line. */
function declaredMethods(text: string): string[] {
  const bodies = text.match(/^(?:export )?(?:abstract )?class .*[^}]\n[\s\S]*?^\}/gm) ?? []
  return bodies
    .flatMap((body) => body.split('\n').flatMap((line) => METHOD.exec(line)?.[1] ?? []))
    .filter((name) => !KEYWORDS.has(name))
}

/** A page counts as a caller, because it offers the method to users. */
export function readProject(root: string): Map<string, string> {
  const files = globSync(['{packages,test,bench,scripts,examples}/**/*.{ts,mjs}', 'docs/**/*.md'], {
    cwd: root,
    exclude: ['**/node_modules/**', '**/goldens/**']
  })
  return new Map(files.map((file) => [file.replaceAll('\\', '/'), readFileSync(join(root, file), 'utf8')]))
}
