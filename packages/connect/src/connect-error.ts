import { OdradekError } from '@odradek/base'

/** The errors of Connect have Java's names, which show in the status of a task and in the headers of a dead letter. */
export class ConnectError extends OdradekError {
  override readonly name: string = 'ConnectException'

  constructor(message = '', options?: ErrorOptions & { readonly retriable?: boolean }) {
    super('CONNECTOR_FAILED', message, options)
  }
}
