import { OdradekError } from '@odradek/base'

export type RefusalCode = 'USAGE' | 'PROTECTED' | 'NOT_FOUND' | 'CONFLICT' | 'TIMED_OUT'

/** What to do about a refusal, in the words of the commands and in those of the console's pages. */
export interface Remedy {
  readonly command: string
  readonly page: string
}

/** An operation's own verdict, with a message for the person who asked. Errors of the cluster keep Kafka's codes. */
export class Refusal extends OdradekError {
  declare readonly code: RefusalCode
  /** The message for a page of the console, whose reader has buttons instead of flags. */
  readonly pageMessage: string

  constructor(code: RefusalCode, cause: string, remedy?: Remedy) {
    super(code, remedy === undefined ? cause : `${cause}: ${remedy.command}`)
    this.pageMessage = remedy === undefined ? cause : `${cause}: ${remedy.page}`
  }
}
