// The upgrade steps that the service needs. The programs in service/ have all of them, and the latest release runs
// them with the steps undone. Empty the list after a release.
import assert from 'node:assert/strict'
import type { Part } from './parts.ts'

export interface Step {
  /** The bold sentence of the entry in CHANGELOG.md. */
  readonly entry: string
  readonly part: Part
  /** A text in the part's program, and what the latest release's program has in its place. */
  readonly after: string
  readonly before: string
  /** Without the step, the part must stay correct, or exit at its first record with this advice. */
  readonly advice: RegExp
}

export const STEPS: readonly Step[] = []

export function undoStep(program: string, { after, before }: Step): string {
  assert.ok(program.includes(after), `The program does not contain the text of the step: ${after}`)
  return program.replaceAll(after, () => before)
}
