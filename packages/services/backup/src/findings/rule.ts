// One row of the findings table.
import type { Fix } from '../restore/options.ts'

/**
 * - `error` stops the command before it writes.
 * - `gap` means that the result lacks data. It stops a restore without --partial, and makes a backup partial.
 * - `warning` is printed, and the command continues. Normal operation has none.
 * - `note` describes the result, and needs no action.
 */
export type Severity = 'error' | 'gap' | 'warning' | 'note'

export interface Rule<Data> {
  readonly severity: Severity
  /** For the reference: when the finding occurs. */
  readonly when: string
  /** For the reference: the option or action that resolves the finding. */
  readonly override?: string
  readonly message: (data: Data) => string
  /** The options that resolve the finding, so that it no longer stops a restore. Undefined if there are none. */
  readonly fix?: (data: Data) => Fix | undefined
}

/** `Data` maps each code to the fields of its findings. */
export type Rules<Data> = { readonly [Code in keyof Data]: Rule<Data[Code]> }
