// Lets MIT Kerberos read the krb5.conf files that Java accepts. The library ignores an indented first section, and
// reads a `kdc` line with several hosts as one name. Such a file is replaced by a normalized private copy.
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const INCLUDE_DEPTH_MAX = 8
const HOST_LIST = /^\s*(kdc|master_kdc|primary_kdc)\s*=\s*([^{#;]*)/
const INCLUDE = /^\s*(include|includedir)\s+(\S.*?)\s*$/
/** The file names that the library reads from an `includedir` directory. */
const INCLUDED_NAME = /^(?:[\w-]+|[^.].*\.conf)$/

export class ConfigFiles {
  readonly #copies = new Map<string, string>()
  #folder: string | undefined

  /** Returns the path that the library should read: the file itself, or an up-to-date normalized copy. */
  readablePath(path: string, depth = 0): string {
    const text = depth > INCLUDE_DEPTH_MAX ? undefined : orNothing(() => readFileSync(path, 'utf8'))
    if (text === undefined) return path
    let hasSection = false
    const lines = text.split('\n').flatMap((line) => {
      const isFirstSection = !hasSection && /^\s*\[/.test(line)
      hasSection ||= isFirstSection
      return isFirstSection ? line.trimStart() : (splitHosts(line) ?? this.#include(line, depth) ?? line)
    })
    const respelled = lines.join('\n')
    return respelled === text ? path : this.#copy(path, respelled)
  }

  removeCopies(): void {
    if (this.#folder !== undefined) rmSync(this.#folder, { recursive: true, force: true })
  }

  #include(line: string, depth: number): string[] | undefined {
    const [, directive, target] = INCLUDE.exec(line) ?? []
    if (directive === undefined || target.startsWith('=')) return undefined
    const names = directive === 'include' ? undefined : (orNothing(() => readdirSync(target)) ?? [])
    const paths = names
      ?.filter((name) => INCLUDED_NAME.test(name))
      .sort()
      .map((name) => join(target, name)) ?? [target]
    const readable = paths.map((path) => this.readablePath(path, depth + 1))
    return readable.every((path, at) => path === paths[at])
      ? [line.trimStart()]
      : readable.map((path) => `include ${path}`)
  }

  #copy(original: string, text: string): string {
    // A cleaner of temporary files may have removed the folder.
    if (this.#folder === undefined || !existsSync(this.#folder)) {
      this.#folder = mkdtempSync(join(tmpdir(), 'odradek-krb5-'))
      this.#copies.clear()
    }
    const copy = this.#copies.get(original) ?? join(this.#folder, `${this.#copies.size}.conf`)
    this.#copies.set(original, copy)
    if (orNothing(() => readFileSync(copy, 'utf8')) === text) return copy

    // A thread may be reading the file.
    writeFileSync(`${copy}.tmp`, text)
    renameSync(`${copy}.tmp`, copy)
    return copy
  }
}

function splitHosts(line: string): string[] | undefined {
  const [, name, value = ''] = HOST_LIST.exec(line) ?? []
  const hosts = value.match(/[^\s,"']+/g) ?? []
  return hosts.length > 1 ? hosts.map((host) => `${name} = ${host}`) : undefined
}

/** Ignores read errors, because the library reports an unreadable file itself. */
function orNothing<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
