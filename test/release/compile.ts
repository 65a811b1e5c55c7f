// Compiles programs as a user does: in a project made by `tsc --init`, with the built packages installed.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readJson } from './formats/format.ts'
import { ROOT } from './releases.ts'

/** Source code by path. */
export type Programs = ReadonlyMap<string, string>

const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')
/** Only syntax that the programs need. No check of `tsc --init` is turned off. */
const SYNTAX = { allowImportingTsExtensions: true, experimentalDecorators: true }

/**
 * What a fragment may use without defining it: the variables of its page, and modules that the checkout lacks. Any
 * other free variable is an error.
 */
const CONTEXT = `
declare const kafka: import('odradek').Kafka
declare const consumer: ReturnType<typeof kafka.consumer<Buffer, Buffer>>
declare const privateKey: string
declare const user: string
declare const sms: import('odradek').Queue
declare const store: import('odradek/postgres').PostgresStore
declare module 'pg'
declare module '@nestjs/*'
declare module 'reflect-metadata'
declare module '*.mjs'
`

export const isPageWithFragments = (path: string): boolean =>
  /^(README|docs\/(?!internals\/).+|packages\/.+\/README)\.md$/.test(path)

/** Returns each TypeScript fragment of a page as a program whose line numbers are those of the page. */
export function parseFragments(path: string, text: string): [string, string][] {
  return Array.from(text.matchAll(/^ *```(?:ts|typescript)\n(.*?)^ *```/gms), ({ 1: code, index }) => {
    const line = text.slice(0, index).split('\n').length
    return [`${path}.${line}.ts`, '\n'.repeat(line) + code]
  })
}

/** Links the checkout's third-party packages into `folder`. */
function linkDependencies(folder: string): void {
  mkdirSync(join(folder, 'node_modules/@odradek'), { recursive: true })
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    if (!/odradek$|^\.bin$/.test(name))
      symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))
  }
}

/** Installs the packages of `build` in the empty `folder`. Returns the error messages by position and code. */
export function compile(programs: Programs, { folder, build }: { folder: string; build: string }): Map<string, string> {
  linkDependencies(folder)
  for (const manifest of globSync('*/package.json', { cwd: build })) {
    const { name } = readJson<{ name: string }>(join(build, manifest))
    cpSync(join(build, dirname(manifest)), join(folder, 'node_modules', name), { recursive: true })
  }

  execFileSync(process.execPath, [TSC, '--init'], { cwd: folder })
  const sources = new Map([...programs, ['context.d.ts', CONTEXT], ['canary.ts', 'kafka.producer().send(1)']])
  const config = { extends: './tsconfig.json', compilerOptions: SYNTAX, files: [...sources.keys()] }
  sources.set('programs.json', JSON.stringify(config)).set('package.json', '{ "type": "module" }')
  for (const [path, source] of sources) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), source)
  }

  // With --noEmit, any type error would hide the errors of declarations.
  const args = [
    TSC,
    '-p',
    'programs.json',
    '--emitDeclarationOnly',
    '--outDir',
    'out',
    '--pretty',
    'false',
    '--checkers',
    '1'
  ]
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 28 })
  const reports = stdout.matchAll(/^(\S.*?: error TS\d+): (.*(?:\n .*)*)/gm)
  const errors = new Map(Array.from(reports, ([, position, message]) => [position, message]))
  // After a syntax error, tsc checks no types. If the packages were not found, every call would be accepted.
  const hasCheckedTypes = errors.delete('canary.ts(1,23): error TS2345')
  assert.ok(hasCheckedTypes, `tsc did not report the deliberate error:\n${stdout.slice(0, 4000)}${stderr}`)
  return errors
}
