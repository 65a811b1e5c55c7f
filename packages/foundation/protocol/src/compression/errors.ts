import { ErrorCode } from '../errors.ts'
import { RecordDecodeError } from '../records/types.ts'

/** The error for bytes that cannot be decompressed. Apache Kafka answers their producer with UNKNOWN_SERVER_ERROR. */
export function undecodable(reason: string, cause?: unknown): RecordDecodeError {
  return new RecordDecodeError(ErrorCode.UNKNOWN_SERVER_ERROR, `Failed to decompress record stream: ${reason}`, {
    cause
  })
}

/** The output exceeds the limit of the caller, or the input requires resources like a decompression bomb. */
export class TooLargeToDecompress extends RecordDecodeError {
  constructor(message: string) {
    super(ErrorCode.CORRUPT_MESSAGE, message)
  }
}

export function tooLarge(reason: string): RecordDecodeError {
  return new TooLargeToDecompress(`Records decompress to more than is allowed: ${reason}`)
}
