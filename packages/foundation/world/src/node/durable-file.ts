// A file whose writes are durable when they resolve. On Linux, that takes one system call on one of libuv's threads.

import { constants } from 'node:fs'
import { NodeFile, type NodeFileOptions } from './file.ts'

/** On macOS, O_DSYNC leaves the data in the disk's cache, which libuv's fdatasync flushes with F_FULLFSYNC. */
const syncsInWrite = (): boolean => process.platform === 'linux'

export const durableFlags = (): number => (syncsInWrite() ? constants.O_DSYNC : 0)

export class DurableFile extends NodeFile {
  constructor(path: string, fd: number, options: NodeFileOptions) {
    super(path, fd, { ...options, mayBlock: false })
  }

  override write(position: number, buffers: readonly Buffer[]): Promise<void> {
    const written = super.write(position, buffers)
    return syncsInWrite() ? written : written.then(() => this.sync())
  }
}
