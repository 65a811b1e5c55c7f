// The errors of Confluent's REST proxy: an HTTP status, and a five-digit code that starts with that status.
import { errorText, OdradekError } from '@odradek/base'
import { HttpError } from '@odradek/http'

export class ProxyError extends HttpError {
  readonly errorCode: number
  readonly #confluentCode: number

  /** A code is a status, or a status and two more digits. `confluent` is the code with match.confluent. */
  constructor(errorCode: number, message: string, { confluent = errorCode } = {}) {
    super(Number(String(errorCode).slice(0, 3)), message)
    this.errorCode = errorCode
    this.#confluentCode = confluent
  }

  asConfluent(): ProxyError {
    return new ProxyError(this.#confluentCode, this.message)
  }

  toJSON(): object {
    return { error_code: this.errorCode, message: this.message }
  }
}

export const ProxyCode = {
  BAD_REQUEST: 400,
  NOT_FOUND: 404,
  NOT_ACCEPTABLE: 406,
  UNSUPPORTED_MEDIA_TYPE: 415,
  UNPROCESSABLE: 422,
  KAFKA_BAD_REQUEST: 40002,
  NOT_AUTHENTICATED: 40101,
  NOT_AUTHORIZED: 40301,
  TOPIC_NOT_FOUND: 40401,
  PARTITION_NOT_FOUND: 40402,
  INSTANCE_NOT_FOUND: 40403,
  UNKNOWN_TOPIC_OR_PARTITION: 40403,
  FORMAT_MISMATCH: 40601,
  DESERIALIZATION_FAILED: 40801,
  INSTANCE_EXISTS: 40902,
  ILLEGAL_STATE: 40903,
  KEY_SCHEMA_MISSING: 42201,
  VALUE_SCHEMA_MISSING: 42202,
  INVALID_CONSUMER_CONFIG: 42204,
  INVALID_SCHEMA: 42205,
  INVALID_PAYLOAD: 42206,
  SERIALIZATION_FAILED: 42207,
  KAFKA_ERROR: 50002,
  KAFKA_RETRIABLE_ERROR: 50003
} as const

const KAFKA_BAD_REQUEST = /^(INVALID_(CONFIG|REQUEST|PARTITIONS)|UNSUPPORTED_VERSION|POLICY_VIOLATION)$/

export function toProxyError(error: unknown): ProxyError {
  if (error instanceof ProxyError) return error
  if (error instanceof HttpError) return new ProxyError(error.status, error.message)
  return new ProxyError(error instanceof OdradekError ? codeOfClientError(error) : 500, errorText(error))
}

function codeOfClientError({ code, retriable }: OdradekError): number {
  if (code === 'SASL_AUTHENTICATION_FAILED') return ProxyCode.NOT_AUTHENTICATED
  if (code.endsWith('_AUTHORIZATION_FAILED')) return ProxyCode.NOT_AUTHORIZED
  if (code === 'ILLEGAL_STATE') return ProxyCode.ILLEGAL_STATE
  if (code === 'UNKNOWN_TOPIC_OR_PARTITION') return ProxyCode.UNKNOWN_TOPIC_OR_PARTITION
  if (retriable) return ProxyCode.KAFKA_RETRIABLE_ERROR
  return KAFKA_BAD_REQUEST.test(code) ? ProxyCode.KAFKA_BAD_REQUEST : ProxyCode.KAFKA_ERROR
}
