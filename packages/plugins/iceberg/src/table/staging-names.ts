// The names of the branch and the table properties that hold a staged generation.

import type { TableMetadata } from './metadata.ts'

/** Followed by the name of the branch that readers query. */
export const GENERATIONS_PREFIX = 'odradek.generations.'

export const encodeBranch = (branch: string): string => encodeURIComponent(branch).replaceAll('.', '%2E')

export const stagedPrefix = (branch: string): string => `odradek.staged.${encodeBranch(branch)}.`

/** Undefined in Nessie, which has no table branches: every added snapshot becomes the current one. */
export function stagingBranch({ properties }: TableMetadata, branch: string): string | undefined {
  return Object.hasOwn(properties, 'nessie.commit.id') ? undefined : `odradek_staging_${branch}`
}
