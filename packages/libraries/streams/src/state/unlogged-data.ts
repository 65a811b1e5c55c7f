// Entries that were written without a changelog exist only locally. A new topology must neither treat them as a cache
// of a changelog nor abandon them silently. See docs/internals/streams-state.md.
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { TaskId } from '../processor/task-id.ts'

export interface UnloggedStore {
  readonly name: string
  /** A `storeSupplier` holds the entries, so it is unknown whether there are any. */
  readonly isCustom: boolean
  /** False for data of a release up to 0.5, where the only evidence is a position of 0. */
  readonly isRecorded: boolean
}

export interface UnloggedData extends UnloggedStore {
  readonly taskId: TaskId
}

/** A disk store or custom store of the current topology. */
export interface DurableStore {
  readonly subtopology: number
  readonly isCustom: boolean
  readonly changelog: 'none' | 'new' | 'existing'
}

/**
 * `store` is the current store with the same name as the data. Data that is `used` by a logged store is checked again
 * by `decideReuse`.
 */
export function classifyUnloggedData(
  data: UnloggedData,
  store: DurableStore | undefined
): 'used' | 'unused' | 'logging-enabled' {
  if (store === undefined || store.isCustom !== data.isCustom) return 'unused'
  const isNewlyLogged = store.changelog === 'new' || (store.changelog === 'existing' && data.isRecorded)
  if (isNewlyLogged && !data.isCustom) return 'logging-enabled'
  return data.taskId.startsWith(`${store.subtopology}_`) ? 'used' : 'unused'
}

export function isLossAccepted(store: string, acceptStateLoss: readonly string[] = []): boolean {
  return acceptStateLoss.includes(lossId(store))
}

export function loggingEnabled(stores: readonly string[]): KafkaError {
  const message = `Cannot enable logging for ${[...new Set(stores)].join(', ')}: the existing local entries are not in the changelog, and would be lost when a task moves. To keep them, set logging: false again. To delete them, add ${listIds(stores)} to acceptStateLoss, and reset the application if they should be recomputed from the input.`
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'STATE_STORE_FAILED', message, retriable: false })
}

export function describeUnusedData(unused: readonly UnloggedData[]): string {
  const list = unused.map(({ name, taskId }) => `${name} (task ${taskId})`).join(', ')
  return `This topology does not use the local data of ${list}, which has no changelog. To use it, restore the previous store names, storage and order of operators before state.cleanup.delay.ms expires. To discard it, add ${listIds(unused.map(({ name }) => name))} to acceptStateLoss.`
}

function lossId(store: string): string {
  return `${store}:local`
}

function listIds(stores: readonly string[]): string {
  return [...new Set(stores)].map((store) => `'${lossId(store)}'`).join(', ')
}
