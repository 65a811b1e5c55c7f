import { readFileSync } from 'node:fs'

/** Linux draws this id at each boot, and shows the same one to all containers. Undefined on other systems. */
export function readKernelId(): string | undefined {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim() || undefined
  } catch {
    return undefined
  }
}
