// Finds the nearest tests of a source file: those that ran it when they were measured, those that import it by path, those
// that are named after it, and those that kill its mutants. A test that is not in the map also counts if its folder
// mirrors that of the file.
import { globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { allMutants } from '../mutants/all.ts'
import type { TestMap } from './measured/test-map.ts'
import { root, withSlashes } from './test-files.ts'
import { isInGate } from './tiers.ts'

const MODULES = '{packages/*/*/src,packages/*/*/test,test}/**/*.ts'

/**
 * A file that is not in the map is new, has no functions, or runs only in other processes. It also gets the tests of the
 * files that import it.
 */
export function findNearestTests(source: string, allFiles: readonly string[], map: TestMap): string[] {
  const modules = map.has(source) ? allFiles : globSync(MODULES, { cwd: root, exclude: ['**/node_modules/**'] })
  const imports = modules.map(withSlashes).flatMap((file) => listImports(file).map((imported) => ({ file, imported })))
  const byImported = Map.groupBy(imports, ({ imported }) => imported)

  // The loop also visits the files that it adds.
  const reached = new Set([source])
  for (const each of reached) {
    for (const test of map.get(each) ?? []) reached.add(test)
    if (each === source || !map.has(each)) for (const { file } of byImported.get(each) ?? []) reached.add(file)
  }

  for (const { file, killedBy } of allMutants) if (file === source) reached.add(killedBy.file)

  const mapped = new Set([...map.values()].flat())
  const isNewNeighbour = (test: string) => !mapped.has(test) && isNeighbour(test, source) && isInGate(test)
  return allFiles.filter((file) => reached.has(file) || isNamedAfter(file, source) || isNewNeighbour(file))
}

/** True if the test's folder mirrors that of the source file. */
export const isNeighbour = (test: string, source: string): boolean =>
  posix.dirname(test) === posix.dirname(source.replace('/src/', '/test/'))

/** Imports of packages do not count, because through them almost every test reaches almost every source file. */
function listImports(file: string): string[] {
  const imports = readFileSync(join(root, file), 'utf8').matchAll(/\b(?:from|import)[\s(]+'(\.[^']+)'/g)
  return Array.from(imports, ([, specifier]) => posix.join(posix.dirname(file), specifier))
}

function isNamedAfter(test: string, source: string): boolean {
  const [folder] = source.split('/src/')
  return test.startsWith(`${folder}/test/`) && posix.basename(test).startsWith(`${posix.basename(source, '.ts')}.`)
}
