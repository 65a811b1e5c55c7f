// The setup for `npm start` and `npm test` in a fresh clone. It is plain JavaScript, so that an old Node gets far enough
// to report its version.
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { exitOnOldNode } from '../packages/programs/cli/bin/node-version.mjs'

export const root = dirname(dirname(fileURLToPath(import.meta.url)))

/** Runs `npm ci` when node_modules is absent or does not match package-lock.json. */
export function installMissing() {
  if (!isInstalled()) {
    console.error('Installing dependencies (npm ci) …')
    if (!npmCi()) {
      console.error('npm ci failed: look at its message above, then try again.')
      process.exit(1)
    }
  }
  linkSources()
}

function npmCi() {
  const npm = process.env.npm_execpath
  const [command, args] = npm === undefined ? ['npm', ['ci']] : [process.execPath, [npm, 'ci']]
  /** @type {import('node:child_process').SpawnSyncOptions} */
  const options = { cwd: root, stdio: ['ignore', 2, 2], shell: npm === undefined && process.platform === 'win32' }
  return spawnSync(command, [...args, '--no-audit', '--no-fund', '--loglevel=error'], options).status === 0
}

/**
 * package.json names the files of the published package, in lib. In a checkout these lead to the sources, so that a
 * program here that imports 'odradek' runs the current sources.
 */
export function linkSources() {
  const { exports, bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const write = (file, text) => {
    const path = join(root, file)
    if (existsSync(path) && readFileSync(path, 'utf8') === text) return
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text, { mode: 0o755 })
  }
  for (const { types, default: file } of Object.values(exports)) {
    const source = file.replace(/^\.\/lib\/(\w+)\/(.*)\.js$/, 'packages/programs/$1/src/$2.ts')
    const up = '../'.repeat(file.split('/').length - 2)
    // `export *` leaves the default export out.
    const names = source.includes('/kafkajs/') ? ['*', '{ default }'] : ['*']
    for (const stub of [types, file])
      write(stub, names.map((each) => `export ${each} from '${up}${source}'\n`).join(''))
  }
  for (const file of new Set(Object.values(bin))) {
    const name = file.split('/').at(-1)
    write(
      file,
      `#!/usr/bin/env node\nimport '../../packages/programs/${name === 'odradek.mjs' ? 'odradek' : 'cli'}/bin/${name}'\n`
    )
  }
}

function isInstalled() {
  const installedLock = join(root, 'node_modules', '.package-lock.json')
  if (!existsSync(installedLock)) return false
  const installed = JSON.parse(readFileSync(installedLock, 'utf8')).packages
  const wanted = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages
  return Object.entries(wanted).every(([path, { version, link, optional }]) => {
    if (!path.startsWith('node_modules/') || (optional && installed[path] === undefined)) return true
    return installed[path] !== undefined && (link === true || installed[path].version === version)
  })
}

/** Installs what is missing, runs a program with this process's terminal and signals, and exits as the program does. */
export function installAndRun(args) {
  exitOnOldNode()
  installMissing()

  const child = spawn(process.execPath, args, { stdio: 'inherit' })
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'])) {
    process.on(signal, () => {
      // The console of Windows signals the child itself, and `kill` would end it at once.
      if (process.platform === 'win32') return
      // A terminal sends SIGINT to the child directly. Forwarding it would deliver it twice, and a second signal forces
      // an exit.
      if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal)
    })
  }
  // npm signals only its shell, which dies without forwarding the signal. The end of the parent therefore counts as a
  // signal.
  const parent = process.ppid
  const watch = setInterval(() => {
    if (process.ppid === parent) return
    clearInterval(watch)
    child.kill('SIGTERM')
  }, 250).unref()
  child.on('error', (error) => {
    console.error(`Cannot run ${args[0]}: ${error.message}`)
    process.exit(1)
  })
  child.on('exit', (code, signal) => process.exit(code ?? (signal === 'SIGINT' ? 130 : 143)))
}
