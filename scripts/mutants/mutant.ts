/** A bug planted in a copy of the sources: each edit must find its text exactly once. */
export interface Mutant {
  /** The broken behaviour, in a few words. */
  readonly name: string
  /** The guarantees of docs/internals/guarantees.md that it breaks. */
  readonly breaks: string
  readonly file: string
  readonly edits: readonly (readonly [find: string, replace: string])[]
}

/** By the file of the simulation that must find them. */
export type MutantsBySimulation = Readonly<Record<string, readonly Mutant[]>>
