import { OdradekError } from '@odradek/base'

export type RefusalCode = 'USAGE' | 'PROTECTED' | 'NOT_FOUND' | 'CONFLICT' | 'TIMED_OUT'

/** An operation's own verdict, with a message for the person who asked. Errors of the cluster keep Kafka's codes. */
export class Refusal extends OdradekError {
  declare readonly code: RefusalCode

  constructor(code: RefusalCode, message: string) {
    super(code, message)
  }
}
