import { OdradekError, type OdradekErrorOptions } from '@odradek/base'

/** Connect errors use Java's exception names, which appear in task statuses and in dead letter headers. */
export class ConnectError extends OdradekError {
  override readonly name: string = 'ConnectException'

  constructor(message = '', options?: OdradekErrorOptions) {
    super('CONNECTOR_FAILED', message, options)
  }
}
