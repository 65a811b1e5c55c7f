// Writes the playground as one HTML file, which needs no server.
//
//   node examples/playground/build.js [FILE]
import { execSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import * as builtins from './builtins.js'

const here = (name) => join(import.meta.dirname, name)
const read = (name) => readFileSync(here(name), 'utf8')
if (!existsSync(here('node_modules/rolldown')))
  execSync('npm ci --include=dev --no-audit --no-fund --loglevel=error', { cwd: here('.'), stdio: 'inherit' })
const { rolldown } = await import('rolldown')

/** A module with the exports of one of Node: constants keep their value, and functions throw unless builtins.js has them. */
async function standIn(name) {
  const lines = Object.entries(await import(name)).map(([key, value]) => {
    if (key in builtins) return `export { ${key} } from ${JSON.stringify(here('builtins.js'))}`
    if (key === 'constants') return `export const constants = ${JSON.stringify(value)}`
    if (key === 'default') return `export * as default from '${name}'`
    return key === 'module.exports'
      ? ''
      : `export function ${key}() { throw new Error('${key} of ${name} is not available in a browser tab') }`
  })
  return lines.join('\n')
}

const bundle = await rolldown({
  input: here('worker.js'),
  platform: 'browser',
  transform: { define: { 'import.meta.url': "'file:///playground'", 'import.meta': '{}' } },
  plugins: [
    {
      name: 'browser-tab',
      resolveId(source, importer = '') {
        if (source.startsWith('node:')) return `\0${source}`
        if (source === 'odradek') return here('../../packages/programs/odradek/src/index.ts')
        const path = join(dirname(importer), source)
        // A tab cannot listen for HTTP, so the servers of the console and the registry stay out of the page.
        if (source === '@odradek/server/registry') return '\0node:http'
        if (/server.src.(console.index|services.served-by-child)\.ts$/.test(path)) return '\0node:http'
        const isNetwork = /(world.src.node.network|embedded.src.reserve-ports)\.ts$/.test(path)
        return isNetwork ? here('network.ts') : null
      },
      load: (id) => (id.startsWith('\0node:') ? standIn(id.slice(1)) : null)
    }
  ]
})
// The protocol compiles its codecs from the text of functions, and errors carry the names of their classes.
const minify = { compress: false, mangle: false }
const [{ code }] = (
  await bundle.generate({ format: 'iife', codeSplitting: false, minify, comments: { legal: true, jsdoc: false } })
).output

const programs = globSync('programs/*.js', { cwd: here('.') })
  .sort()
  .map(read)
const data = JSON.stringify({ worker: code, programs }).replaceAll('<', '\\u003c')
const file = resolve(process.argv[2] ?? here('../../dist/playground.html'))
mkdirSync(dirname(file), { recursive: true })
writeFileSync(
  file,
  read('page.html').replace('"DATA"', () => data)
)
console.log(`Open ${file} in a browser.`)
