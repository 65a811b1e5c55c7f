// The generation state of a branch. It is a table property, and changes in the same commit as the rows:
//
//   odradek.generations.main = {"version":1,"topic":"shop.users","visible":7,"staged":{"id":9,"isComplete":false}}

import type { GenerationState, Settings } from '@odradek/connect'
import type { TableMetadata } from '../table/metadata.ts'
import { GENERATIONS_PREFIX } from '../table/staging-names.ts'

const VERSION = 1

export interface TableGenerations extends GenerationState {
  readonly topic?: string | undefined
  /** The newest generation has had no row yet, so it still has the schema of its predecessor. */
  readonly needsSchema?: boolean | undefined
  /** Another program has removed the staging branch, so the staged generation lacks rows. */
  readonly isDamaged?: boolean | undefined
  /** The id of a generation whose source table is gone. It stays staged without a branch, so its records are skipped. */
  readonly abandoned?: number | undefined
  /** The highest field id when staging began. Visible columns above it were added by another writer. */
  readonly lastColumnId?: number | undefined
}

export function readGenerations({ properties }: TableMetadata, branch: string): TableGenerations {
  const property = GENERATIONS_PREFIX + branch
  const { version = VERSION, ...state } = JSON.parse(properties[property] ?? '{}')
  if (version !== VERSION) throw new Error(`The table property ${property} has version ${version}. Upgrade Odradek`)
  return state
}

export const formatGenerations = (state: TableGenerations, branch: string): Settings => ({
  [GENERATIONS_PREFIX + branch]: JSON.stringify({ version: VERSION, ...state })
})

export const isSameState = (a: TableGenerations, b: TableGenerations): boolean =>
  JSON.stringify(a) === JSON.stringify(b)
