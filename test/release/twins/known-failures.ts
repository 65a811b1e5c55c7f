// Where a program still needs a recommended option, because the default is worse. Correct the default, and delete the
// entry. Each remedy is that option, so an entry excuses exactly what the option removes.
import type { Entry } from './entry.ts'

export const KNOWN_FAILURES: readonly Entry[] = []
