// Node rounds a CPU quota down to whole cores and treats 0 as unlimited, so a container with half a core reports the
// host's core count. This module reads the cgroup quota directly.
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'

/** Returns an empty string if the file cannot be read. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

export function usableCores(reported = availableParallelism(), read = readText): number {
  const group = /^0::(.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? ''
  // The quota of every ancestor cgroup applies too. cgroup v1 stores the quota and the period in separate files.
  const quotas = [
    ...group
      .split('/')
      .map((_, at, names) => read(`/sys/fs/cgroup${names.slice(0, at + 1).join('/')}/cpu.max`).split(' ')),
    ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`))
  ]
  const limits = quotas.map(([quota, period]) => Number(quota) / Number(period)).filter((cores) => cores > 0)
  return Math.max(1, Math.floor(Math.min(reported, ...limits)))
}
