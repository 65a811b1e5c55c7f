// Reads a properties file given on the command line.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OdradekError } from '@odradek/base'
import { parseProperties } from '@odradek/config'

export function readProperties(file: string): Map<string, string> {
  try {
    return parseProperties(readFileSync(file), file)
  } catch (error) {
    if (error instanceof OdradekError) throw error
    const reason =
      (error as NodeJS.ErrnoException).code === 'ENOENT'
        ? `there is no such file${sampleHint(file)}`
        : String((error as Error).message)
    throw new OdradekError('CONFIG_UNREADABLE', `${file} cannot be read: ${reason}`, { cause: error })
  }
}

/**
 * Tutorials refer to the sample configs in Kafka's distribution. Here, the samples are in the installed npm package.
 */
export function sampleHint(file: string): string {
  const sample = /(?:^|\/)(config\/.+)$/.exec(file.replaceAll('\\', '/'))?.[1]
  const hasSample = sample !== undefined && existsSync(join('node_modules/odradek', sample))
  return hasSample ? '; for the sample files run: cp -r node_modules/odradek/config .' : ''
}
