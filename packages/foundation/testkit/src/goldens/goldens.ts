// Readers of the golden vectors (bytes and behaviour of Apache Kafka). The folder is GOLDENS_DIR, default
// `test/goldens`.

import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { parseExact } from './exact-json.ts'
import { readTar, type TarEntry } from './tar.ts'

export class Goldens {
  readonly folder: string

  constructor(folder: string) {
    this.folder = folder
  }

  /** The bytes of a file, unzipped when its name ends in `.gz`. */
  bytes(name: string): Buffer {
    const bytes = readFileSync(join(this.folder, name))
    return name.endsWith('.gz') ? gunzipSync(bytes) : bytes
  }

  /** One value for each line. Whole numbers beyond 2^53 are bigint, all others number. */
  lines<T>(name: string): T[] {
    const lines = this.bytes(name).toString('utf8').split('\n')
    return lines.filter((line) => line !== '').map((line) => parseExact(line) as T)
  }

  json<T>(name: string): T {
    return parseExact(this.bytes(name).toString('utf8')) as T
  }

  /** Files and folders of `log-dir-<name>.tar.gz`, below its top folder. */
  logDir(name: string): TarEntry[] {
    return readTar(this.bytes(`log-dir-${name}.tar.gz`))
      .map((entry) => ({ ...entry, path: entry.path.replace(/^data\/?/, '') }))
      .filter((entry) => entry.path !== '')
  }
}

export function goldensFolder(): string {
  return resolve(process.env.GOLDENS_DIR ?? join(import.meta.dirname, '../../../../../test/goldens'))
}

export function openGoldens(): Goldens {
  const folder = goldensFolder()
  if (!existsSync(join(folder, 'messages.ndjson.gz')))
    throw new Error(`no goldens in ${folder}: correct or unset GOLDENS_DIR`)
  return new Goldens(folder)
}
