// Error codes in responses. They are values, and the core never throws them.
import { type ErrorInfo, errorTable } from './generated/tables/errors.ts'

export { ErrorCode, type ErrorInfo, type ErrorName, errorTable } from './generated/tables/errors.ts'

/** Codes have no gaps from -1 on, which a test checks. */
const FIRST_CODE = -1

/** Unknown codes of newer releases are read as UNKNOWN_SERVER_ERROR, as in Kafka's clients. */
export function errorByCode(code: number): ErrorInfo {
  return errorTable[code - FIRST_CODE] ?? errorTable[0]
}
