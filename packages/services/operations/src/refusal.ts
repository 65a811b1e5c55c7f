import { OdradekError } from '@odradek/base'

export type RefusalCode = 'USAGE' | 'PROTECTED' | 'NOT_FOUND' | 'CONFLICT' | 'TIMED_OUT'

/** How to resolve a rejected operation, worded once for the command line and once for the console. */
export interface Remedy {
  readonly command: string
  readonly page: string
}

/** An operation's own rejection, with a message for the user. Errors from the cluster keep Kafka's codes. */
export class Refusal extends OdradekError {
  declare readonly code: RefusalCode
  /** The message for the console, which refers to buttons instead of flags. */
  readonly pageMessage: string

  constructor(code: RefusalCode, cause: string, remedy?: Remedy) {
    super(code, remedy === undefined ? cause : `${cause}: ${remedy.command}`)
    this.pageMessage = remedy === undefined ? cause : `${cause}: ${remedy.page}`
  }
}
