// Where an outcome is deliberately worse than that of the latest release, or differs from it. An entry for a changed
// default has the old value as its remedy, which is also the upgrade step in the changelog.
import type { Entry } from './entry.ts'

export const DIFFERENCES: readonly Entry[] = []
