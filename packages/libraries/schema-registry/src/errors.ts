// All errors of this package (see docs/reference/errors.md).
import { errorText, OdradekError } from '@odradek/base'

/**
 * An error response of the registry: `status` is the HTTP status, `errorCode` the registry's own code (40401: no such
 * subject).
 */
export class RegistryError extends OdradekError {
  readonly status: number
  readonly errorCode: number
  /** The registry's error message, without the request and the status. */
  override readonly reason: string

  constructor(message: string, { status, errorCode, reason }: { status: number; errorCode: number; reason?: string }) {
    super('REGISTRY_REFUSED', message, { retriable: isPassing(status) })
    this.status = status
    this.errorCode = errorCode
    this.reason = reason ?? message
  }
}

/**
 * 40401 to 40403 mean that the subject, version or schema does not exist. Any other 404 comes from a server without
 * this path.
 */
export function isAbsence(errorCode: unknown): boolean {
  return typeof errorCode === 'number' && Math.floor(errorCode / 100) === 404
}

/** Temporary: too many requests, an election in the registry, or a proxy without a registry. */
function isPassing(status: number): boolean {
  return status === 429 || status >= 500
}

export function registryUnreachable(message: string, cause: unknown): OdradekError {
  return new OdradekError('REGISTRY_UNREACHABLE', message, { cause, retriable: true })
}

export function schemaInvalid(message: string, cause?: unknown): OdradekError {
  return new OdradekError('SCHEMA_INVALID', message, { cause })
}

/** `format` describes the expected input, such as `an Avro schema`. */
export function parsing<T>(format: string, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw error instanceof OdradekError
      ? error
      : schemaInvalid(`The schema is not ${format}: ${errorText(error)}`, error)
  }
}

/** Adds the reference's name to a parse error. The root schema has an empty name. */
export function inReference<T>(name: string, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw name === '' ? error : new Error(`its reference ${name}: ${errorText(error)}`)
  }
}

export function schemaNotLoaded(id: number | string): OdradekError {
  const message = `The schema with id ${id} is being fetched: await loadSchemas(topic, record) before the record is read, or try again`
  return new OdradekError('SCHEMA_NOT_LOADED', message, { retriable: true })
}

export function serializationFailed(message: string, cause?: unknown): OdradekError {
  return new OdradekError('SERIALIZATION_FAILED', message, { cause })
}

export function configInvalid(message: string): OdradekError {
  return new OdradekError('CONFIG_INVALID', message)
}

export { errorText as messageOf }
