import { OdradekError, type OdradekErrorOptions } from '@odradek/base'

/** The errors of Connect have Java's names, which show in the status of a task and in the headers of a dead letter. */
export class ConnectError extends OdradekError {
  override readonly name: string = 'ConnectException'

  constructor(message = '', options?: OdradekErrorOptions) {
    super('CONNECTOR_FAILED', message, options)
  }
}
