import { errorText } from '@odradek/base'
import { HttpError } from '@odradek/http'

/** Confluent's error codes. The first three digits are the HTTP status. */
export const Code = {
  BAD_REQUEST: 400,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  BODY_TOO_LARGE: 413,
  UNSUPPORTED_MEDIA_TYPE: 415,
  UNPROCESSABLE: 422,
  BUSY: 503,
  NOT_AUTHORIZED: 40301,
  SUBJECT_NOT_FOUND: 40401,
  VERSION_NOT_FOUND: 40402,
  SCHEMA_NOT_FOUND: 40403,
  SUBJECT_SOFT_DELETED: 40404,
  SUBJECT_NOT_SOFT_DELETED: 40405,
  VERSION_SOFT_DELETED: 40406,
  VERSION_NOT_SOFT_DELETED: 40407,
  CONFIG_NOT_FOUND: 40408,
  MODE_NOT_FOUND: 40409,
  INCOMPATIBLE_SCHEMA: 40901,
  INVALID_SCHEMA: 42201,
  INVALID_VERSION: 42202,
  INVALID_COMPATIBILITY_LEVEL: 42203,
  INVALID_MODE: 42204,
  OPERATION_NOT_PERMITTED: 42205,
  REFERENCE_EXISTS: 42206,
  INVALID_SUBJECT: 42208,
  SCHEMA_TOO_LARGE: 42209,
  INVALID_RULE_SET: 42210,
  CONTEXT_NOT_EMPTY: 42211,
  STORE_ERROR: 50001
} as const

/** A request that ends with an error response. */
export class Refusal extends HttpError {
  readonly errorCode: number

  constructor(errorCode: number, message: string) {
    super(Number(String(errorCode).slice(0, 3)), message)
    this.errorCode = errorCode
  }
}

/** Aborts a decision, which restarts after `wait` resolves. */
export class Interruption extends Error {
  readonly wait: () => Promise<void>

  constructor(wait: () => Promise<void>) {
    super('The decision is interrupted')
    this.wait = wait
  }
}

export function refuse(errorCode: number, message: string): never {
  throw new Refusal(errorCode, message)
}

export { errorText }
