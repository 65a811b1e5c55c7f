// The files that import themselves through other files of their package. Imports of types count.
import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { importsOf } from './layers.ts'

/** `folder` is relative to `root`, like the returned files. Each list is one set of files that all reach each other. */
export function findImportCircles(root: string, folder: string): string[][] {
  const files = globSync(`${folder}/**/*.ts`, { cwd: root }).map((file) => file.replaceAll('\\', '/'))
  const imports = (file: string) =>
    importsOf(readFileSync(`${root}/${file}`, 'utf8'))
      .filter((specifier) => specifier.startsWith('.'))
      .map((specifier) => posix.join(posix.dirname(file), specifier))
  return findCircles(new Map(files.sort().map((file) => [file, imports(file)])))
}

export function findCircles(graph: ReadonlyMap<string, readonly string[]>): string[][] {
  const reach = new Map<string, Set<string>>()
  for (const [file, direct] of graph) {
    // The iteration also visits what it adds.
    const reached = new Set(direct)
    for (const next of reached) for (const further of graph.get(next) ?? []) reached.add(further)
    reach.set(file, reached)
  }
  return [...reach].flatMap(([file, reached]) => {
    const circle = [...reached].filter((other) => reach.get(other)?.has(file)).sort()
    return circle[0] === file ? [circle] : []
  })
}

if (import.meta.main) console.log(findImportCircles('.', process.argv[2] ?? 'packages/*/*/src'))
