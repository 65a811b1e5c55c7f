// What a command reads and writes, and its error. Files are only read here and in the commands, relative to io.cwd.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { copyReason, fileText, OdradekError } from '@odradek/base'
import type { Logger, World } from '@odradek/world'

interface WriteOptions {
  /** The control characters are the command's own, such as colours, and it has escaped all other text. */
  readonly isStyled?: boolean
}

export interface ToolIo {
  /** On a terminal, `out` and `err` escape control characters. */
  out(data: string | Uint8Array, options?: WriteOptions): void
  /** Resolves when standard output accepts more; false when it was closed. */
  drained(): Promise<boolean>
  err(text: string, options?: WriteOptions): void
  /** Standard input. */
  readonly input: AsyncIterable<Uint8Array>
  /** Aborted when the user ends the command (SIGINT, SIGTERM, SIGHUP), so that it can stop cleanly. */
  readonly signal: AbortSignal
  /** The folder for relative paths on the command line. */
  readonly cwd: string
  /** Default: the environment of the process. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** True if the input and output are an interactive terminal. */
  readonly isTerminal?: boolean
  /** The clock and the network of the command's clients, for a simulated cluster. Default: those of the process. */
  readonly world?: World
}

/** Returns the options of `new Kafka` for a command's clients that log to `logger`. */
export function clientEnvironment({ world }: ToolIo, logger: Logger): { logger?: Logger; world?: World } {
  return world === undefined ? { logger } : { world: { ...world, logger } }
}

/** An error in the request of the user; `javaClass` is its exception in Kafka's tool. */
export class ToolError extends OdradekError {
  override readonly name: string = 'ToolError'
  readonly javaClass: string
  constructor(message: string, javaClass = 'java.lang.IllegalArgumentException', cause?: unknown) {
    super('TOOL_FAILED', message, { ...copyReason(cause), cause })
    this.javaClass = javaClass
  }
}

/**
 * The text of a file. Properties files are parsed from their bytes (`readBytes`), because Java reads them in another
 * encoding.
 */
export function readInput(path: string, io: ToolIo): string {
  const bytes = readBytes(path, io)
  try {
    return fileText(bytes, path)
  } catch (error) {
    throw new ToolError((error as Error).message, 'java.nio.charset.MalformedInputException')
  }
}

export function readBytes(path: string, io: ToolIo): Uint8Array {
  try {
    return readFileSync(resolve(io.cwd, path))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') throw new ToolError(path, 'java.nio.file.NoSuchFileException')
    if (code === 'EACCES') throw new ToolError(path, 'java.nio.file.AccessDeniedException')
    if (code === 'EISDIR') throw new ToolError('Is a directory', 'java.io.IOException')
    throw error
  }
}
