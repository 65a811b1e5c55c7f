import { isError } from '@odradek/base'
import type { DiskError } from './ports.ts'

/** A {@link DiskError} with `code` as its errno name. */
export function createDiskError(code: string, message: string, path?: string, cause?: unknown): DiskError {
  const text = path === undefined ? `${code}: ${message}` : `${code}: ${message} '${path}'`
  const error = new Error(text, cause === undefined ? undefined : { cause }) as DiskError
  error.code = code
  if (path !== undefined) error.path = path
  return error
}

/**
 * The message of a system error of a file or socket (EACCES, EIO, …). Its text explains everything, so a stack trace
 * adds nothing. Undefined for other errors.
 */
export function systemMessage(error: unknown): string | undefined {
  return isError(error) && /^E[A-Z0-9]+$/.test(systemErrorCode(error) ?? '') ? error.message : undefined
}

/** The errno name of a disk or network error; undefined for other errors. */
export function systemErrorCode(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null) return undefined
  const code = (error as { code?: unknown }).code
  return typeof code === 'string' ? code : undefined
}
