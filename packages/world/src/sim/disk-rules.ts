// What the default disks of the three systems do differently.
import { isPortableName } from '../folder-names.ts'
import type { NameRules } from '../memory/file-tree.ts'

export type DiskSystem = 'linux' | 'macos' | 'windows'

export interface DiskRules extends NameRules {
  /** A rename fails if it would replace an open file, or move a folder with one. */
  readonly protectsOpenFiles?: boolean
  /** Folders cannot be synced. All changes of names are in one journal, which the sync of any file makes durable. */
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
