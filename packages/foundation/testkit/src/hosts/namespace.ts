// Linux network and UTS namespaces. They are destroyed, with every program in them, when the creating process exits,
// even if it is killed.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'

/** Waits for the end of its input. Only programs of this test can be in its namespace. */
const HOLDER = `ip link set lo up && echo ready && read -r _
for p in /proc/[0-9]*; do [ "$p" != "/proc/$$" ] && [ "$p/ns/net" -ef "/proc/$$/ns/net" ] && kill -9 "\${p#/proc/}"; done`

export interface Namespace {
  readonly pid: number
  close(): Promise<void>
}

/** The reason to skip a test with hosts, or false. */
export function missingForHosts(): string | false {
  const trial = ['--net', '--uts', '--mount', 'ip', 'link', 'add', 'trial', 'type', 'bridge']
  return spawnSync('unshare', trial).status !== 0 && 'separate hosts need Linux, root and iproute2'
}

export async function createNamespace(): Promise<Namespace> {
  // Ctrl-C must not end the holder before it has cleaned up.
  const holder = spawn('unshare', ['--net', '--uts', 'sh', '-c', HOLDER], { detached: true })
  const ended = once(holder, 'exit')
  await Promise.race([once(holder.stdout, 'data'), ended])
  if (holder.exitCode !== null) throw new Error(`No namespace: ${missingForHosts()}`)
  return {
    pid: holder.pid as number,
    async close() {
      holder.stdin.end()
      await ended
    }
  }
}

export const enter = ({ pid }: Namespace): string[] => ['nsenter', `--target=${pid}`, '--net', '--uts']

/** Runs lines of a shell in the namespace, and throws at the first that fails. */
export function configure(namespace: Namespace, ...lines: string[]): void {
  execFileSync('nsenter', [...enter(namespace).slice(1), 'sh', '-ec', lines.join('\n')], { stdio: 'pipe' })
}
