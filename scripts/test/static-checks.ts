// Runs the type checker and the linter.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { root } from './test-files.ts'

/** A second checker thread would repeat much of the work of the first, on a core that tests can use. */
function typeCheck(project: string): string[] {
  const cache = `node_modules/.cache/${project.replaceAll('/', '-')}.tsbuildinfo`
  return [
    'node_modules/typescript/bin/tsc',
    '-p',
    project,
    '--checkers',
    '1',
    '--incremental',
    '--tsBuildInfoFile',
    cache
  ]
}

const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  types: typeCheck('tsconfig.json'),
  lint: ['node_modules/@biomejs/biome/bin/biome', 'check', '--reporter=github', root],
  'browser types': typeCheck('packages/services/console/browser'),
  '.mjs types': typeCheck('tsconfig.mjs.json')
}

export const STATIC_CHECKS: readonly string[] = Object.keys(COMMANDS)

/** Returns whether the check passed, and prints its output if it failed. */
export async function runStaticCheck(name: string): Promise<boolean> {
  const child = spawn(process.execPath, COMMANDS[name], { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const [code] = await once(child, 'close')
  if (code === 0) return true

  // Biome's one-line format is meant for GitHub Actions; this puts file and line first.
  const lines = output.replaceAll(/^::error title=([^,]*),file=([^,]*),line=(\d+).*?::/gm, '$2:$3 $1: ')
  console.log(`${name} failed\n${lines.replaceAll(`${root}/`, '')}`)
  return false
}

/** Static checks depend only on the files, and CI has checked those of the main branch. */
export function differsFromUpstream(): boolean {
  return ['diff --name-only origin/main --', 'status --porcelain'].some((words) => {
    const { status, stdout } = spawnSync('git', words.split(' '), { cwd: root })
    return status !== 0 || stdout.length > 0
  })
}
