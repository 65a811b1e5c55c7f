export interface Ending {
  /** The exit code that a shell would report. */
  readonly code: number
  /** Whether SIGINT killed the program. */
  readonly isInterrupted?: boolean
}

/** `signal` sends SIGTERM to the program. */
export function runProgram(
  command: readonly string[],
  options: { readonly env: NodeJS.ProcessEnv; readonly signal?: AbortSignal }
): Promise<Ending>
export function exitLike(ending: Ending, options: { readonly propagatesSigint: boolean }): never
export function isUnderNohup(): boolean
