// Apache's tests name hosts, open ports and leave processes behind. So their JVM gets its own network with loopback
// alone, its own host names, its own processes, which end with it, and a temporary folder in memory.
import { spawnSync } from 'node:child_process'

const UNSHARE = [
  ...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']),
  ...['--net', '--pid', '--mount-proc', '--kill-child']
]

/** Prepares the namespaces and the folder $0, and runs its arguments there. The shell stays, to reap orphans. */
const SCRIPT = `set -e
PATH="$PATH:/usr/sbin:/sbin"
ip link set lo up
mount -t tmpfs tmpfs "$0"
cd "$0"
echo "127.0.0.1 localhost $(uname -n)" >hosts
printf '%s: files\\n' passwd group hosts >nsswitch.conf
mount --bind hosts /etc/hosts
mount --bind nsswitch.conf /etc/nsswitch.conf
"$@"`

/** The arguments of `unshare` that run `command` apart, in the existing folder `temporary`. */
export function isolated(temporary: string, command: readonly string[]): string[] {
  return [...UNSHARE, 'sh', '-c', SCRIPT, temporary, ...command]
}

/** Why this machine cannot make the namespaces, or false. */
export function missingForIsolation(): string | false {
  const trial = spawnSync('unshare', [...UNSHARE, 'sh', '-c', 'PATH="$PATH:/usr/sbin:/sbin" ip link set lo up'])
  return trial.status !== 0 && "Apache's tests need Linux, iproute2, and root or user namespaces"
}
