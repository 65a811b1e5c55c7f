// npm run coverage [-- arguments of npm test]: runs tests, and reports the branches of the sources that none has taken.
// V8 counts them in every process, also in the children of tests. Node strips types in place, so positions need no map.
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const root = join(import.meta.dirname, '..')
const folder = join(root, '.cache/coverage')
rmSync(folder, { recursive: true, force: true })
mkdirSync(folder, { recursive: true })
const { status } = spawnSync(process.execPath, [join(root, 'scripts/test.mjs'), ...process.argv.slice(2)], {
  stdio: 'inherit',
  // Cached code has no counters.
  env: { ...process.env, NODE_V8_COVERAGE: folder, NODE_DISABLE_COMPILE_CACHE: '1' }
})

const sources = new Map(
  globSync('packages/*/*/src/**/*.ts', { cwd: root, exclude: ['**/generated/**'] })
    .sort()
    .map((file) => {
      const text = readFileSync(join(root, file), 'utf8')
      const source = { file, text, hasRun: new Uint8Array(text.length), branches: new Set<number>() }
      return [pathToFileURL(join(root, file)).href, source]
    })
)
for (const name of globSync('*.json', { cwd: folder })) {
  const scripts = readCounts(join(folder, name))
  rmSync(join(folder, name))
  for (const { url, functions } of scripts) {
    const source = sources.get(url)
    if (source === undefined) continue
    const hasRun = new Uint8Array(source.text.length)
    // An inner range follows its outer one, and overrides it.
    for (const { startOffset, endOffset, count } of functions.flatMap(({ ranges }) => ranges)) {
      hasRun.fill(Math.sign(count), startOffset, endOffset)
      const codeAt = source.text.slice(startOffset, endOffset).search(/[^\s}]/)
      if (codeAt >= 0) source.branches.add(startOffset + codeAt)
    }
    for (let at = 0; at < hasRun.length; at++) source.hasRun[at] |= hasRun[at]
  }
}

const report: string[] = []
for (const [name, files] of Map.groupBy(sources.values(), ({ file }) => file.split(/[\\/]/)[1])) {
  const missed = files.flatMap(({ file, text, hasRun, branches }) =>
    [...branches]
      .filter((at) => hasRun[at] === 0)
      .sort((a, b) => a - b)
      .map((at) => `${file}:${text.slice(0, at).split('\n').length} ${text.slice(at, at + 80).replace(/\s+/g, ' ')}\n`)
  )
  const total = files.reduce((sum, { branches }) => sum + branches.size, 0)
  const unloaded = files.filter(({ branches }) => branches.size === 0)
  if (total === 0) continue
  console.log(
    `${name.padEnd(16)} ${total - missed.length} of ${total} branches taken, ${unloaded.length} files not loaded`
  )
  report.push(...missed, ...unloaded.map(({ file }) => `${file}:1 not loaded\n`))
}
writeFileSync(join(folder, 'missed.txt'), report.join(''))
console.log('The missed branches are in .cache/coverage/missed.txt.')
process.exitCode = status ?? 1

function readCounts(file: string): Profiler.ScriptCoverage[] {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).result
  } catch (error) {
    // A test has killed the process while it wrote.
    if (error instanceof SyntaxError) return []
    throw error
  }
}
