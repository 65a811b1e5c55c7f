import type { DiskError } from '@odradek/world'

export function isDiskFull(error: unknown): boolean {
  const code = (error as Partial<DiskError> | undefined)?.code
  return code === 'ENOSPC' || code === 'EDQUOT'
}
