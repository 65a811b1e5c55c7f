// The differences between the default file systems of Linux, macOS and Windows.
import { isPortableName } from '../folder-names.ts'
import type { NameRules } from '../memory/file-tree.ts'

export type DiskSystem = 'linux' | 'macos' | 'windows'

export interface DiskRules extends NameRules {
  /** A rename fails if it would replace an open file, or move a folder with one. */
  readonly protectsOpenFiles?: boolean
  /** Directories cannot be synced. All directory changes share one journal, which any file sync makes durable. */
  readonly hasOneJournal?: boolean
}

export const DISK_RULES: Readonly<Record<DiskSystem, DiskRules>> = {
  linux: {},
  macos: { fold: (name) => name.normalize('NFD').toLowerCase() },
  windows: {
    fold: (name) => name.replace(/[. ]+$/, '').toLowerCase(),
    allows: isPortableName,
    protectsOpenFiles: true,
    hasOneJournal: true
  }
}
