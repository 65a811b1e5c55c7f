// The sources of config.providers: the environment and small files, which are read synchronously before a process does
// anything else.
import { readFileSync, realpathSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileText, propertiesText } from '@odradek/base'
import { systemErrorCode } from '../disk-error.ts'

const FILE_BYTES_MAX = 1024 * 1024

/** Relative paths are relative to `cwd`. Links are followed, because mounted secrets are links. */
export function createNodeProviderSources(
  options: { cwd?: string; env?: Readonly<Record<string, string | undefined>> } = {}
) {
  const { cwd = process.cwd(), env = process.env } = options
  return {
    env,
    kindOf(path: string): 'file' | 'directory' | 'other' | undefined {
      const stat = statSync(resolve(cwd, path), { throwIfNoEntry: false })
      if (stat === undefined) return undefined
      return stat.isFile() ? 'file' : stat.isDirectory() ? 'directory' : 'other'
    },
    realPath(path: string): string {
      try {
        return realpathSync.native(resolve(cwd, path))
      } catch (error) {
        throw systemErrorCode(error) === 'ENOENT' ? new Error('there is no such file', { cause: error }) : error
      }
    },
    readText(path: string, format?: 'properties'): string {
      const file = resolve(cwd, path)
      const stat = statSync(file, { throwIfNoEntry: false })
      if (stat === undefined) throw new Error('there is no such file')
      // Reading a pipe or a device could block.
      if (!stat.isFile()) throw new Error('it is not a file')
      if (stat.size > FILE_BYTES_MAX) throw new Error('it is larger than 1 MiB')
      try {
        return (format === 'properties' ? propertiesText : fileText)(readFileSync(file), 'it')
      } catch (error) {
        throw new Error(systemErrorCode(error) === 'EACCES' ? 'this user may not read it' : (error as Error).message, {
          cause: error
        })
      }
    }
  }
}
