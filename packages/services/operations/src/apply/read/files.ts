// Reads declarations from files, folders and standard input. All errors are reported together.
import { join, resolve } from 'node:path'
import { errorText, fileText } from '@odradek/base'
import type { ProviderSources } from '@odradek/config'
import { createNodeProviderSources, nodeDisk } from '@odradek/world/node'
import { Refusal } from '../../refusal.ts'
import { type Declarations, mergeDeclarations, NOTHING, type Problem, requireNoProblems } from '../declarations.ts'
import { isKustomizationFile } from './kustomization.ts'
import { readModule } from './module.ts'
import { readResources, type Text } from './resources.ts'
import type { SeenFiles } from './seen-files.ts'

export interface ReadContext {
  /** The base directory for relative paths. */
  readonly cwd: string
  /** The environment in which passwords are resolved and modules run. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** The input for the path `-`. */
  readonly input?: AsyncIterable<Uint8Array>
  /** Records each file that is read, including password and schema files. */
  readonly seen?: SeenFiles
  /** An unavailable password is an error only if the plan needs it. */
  readonly defersPasswords?: boolean
}

const MODULE = /\.[cm]?[jt]s$/i
const RESOURCES = /\.(ya?ml|json)$/i
const FILE_BYTES_MAX = 64 * 2 ** 20
/** Limits recursion, because a symbolic link may point back to its own folder. */
const FOLDER_DEPTH_MAX = 16

/** Reads declarations from YAML or JSON strings. */
export function parseDeclarations(texts: readonly Text[], context: Partial<ReadContext> = {}): Declarations {
  const problems: Problem[] = []
  const declarations = readResources(texts, { ...context, sources: createNodeProviderSources(context) }, problems)
  requireNoProblems(problems)
  return mergeDeclarations([declarations])
}

/** Rejects invalid files, and input without any declaration. */
export async function readDeclarations(paths: readonly string[], context: ReadContext): Promise<Declarations> {
  const { cwd, env, seen } = context
  const files = new Files(context)
  for (const path of paths) await files.add(path, 0)

  const { texts, problems } = files
  const loaded = new Set(texts.map(({ file }) => resolve(cwd, file)))
  const skipped = files.skipped.filter(({ place }) => !loaded.has(resolve(cwd, place.file)))
  for (const { file, text } of texts) seen?.add(resolve(cwd, file), text)

  const yamlTexts = texts.filter(({ file }) => !MODULE.test(file))
  const parts = [
    readResources(yamlTexts, { ...context, sources: openSources(context) }, problems),
    { ...NOTHING, skipped }
  ]
  for (const { file, text } of texts.filter((each) => MODULE.test(each.file))) {
    parts.push(await readModule({ file, path: resolve(cwd, file), text, env }, problems))
  }
  requireNoProblems(problems)

  const declarations = mergeDeclarations(parts)
  const { skipped: others, ...kinds } = declarations
  if (Object.values(kinds).some((list) => list.length > 0)) return declarations

  const only = others.length === 0 ? '' : `. Skipped: ${others.map(({ place, text }) => `${place.file} (${text})`)}`
  throw new Refusal('USAGE', `There is no topic, queue, user, subject or connector in ${paths.join(', ')}${only}`)
}

function openSources(context: ReadContext): ProviderSources {
  const sources = createNodeProviderSources(context)
  return {
    ...sources,
    readText(path, format) {
      const text = sources.readText(path, format)
      context.seen?.add(resolve(context.cwd, path), text)
      return text
    }
  }
}

class Files {
  readonly texts: Text[] = []
  readonly problems: Problem[] = []
  readonly skipped: Problem[] = []
  readonly #context: ReadContext

  constructor(context: ReadContext) {
    this.#context = context
  }

  async add(file: string, depth: number): Promise<void> {
    try {
      await this.#add(file, depth)
    } catch (error) {
      const isMissing = (error as { code?: string }).code === 'ENOENT'
      this.problems.push({ place: { file }, text: isMissing ? 'there is no such file or folder' : errorText(error) })
    }
  }

  async #add(file: string, depth: number): Promise<void> {
    const { cwd, input } = this.#context
    if (file === '-' && input !== undefined) return this.#addBytes('standard input', await readAll(input), false)

    const path = resolve(cwd, file)
    const { isDirectory, size } = await nodeDisk.stat(path)
    if (isDirectory) return await this.#addFolder(file, depth)

    // Loading a module executes it, so the user must pass its path explicitly.
    const isInFolder = depth > 0
    if (isInFolder && !RESOURCES.test(file) && !isKustomizationFile(file)) {
      const text = MODULE.test(file) ? 'a module is loaded only if you pass its path' : 'it is not .yaml, .yml or .json'
      return void this.skipped.push({ place: { file }, text })
    }

    requireSize(size)
    this.#addBytes(file, await nodeDisk.readFile(path), isInFolder)
  }

  async #addFolder(folder: string, depth: number): Promise<void> {
    if (depth === FOLDER_DEPTH_MAX) throw new Error(`folders are read to a depth of ${FOLDER_DEPTH_MAX}`)

    // Kubernetes mounts each file of a ConfigMap a second time, under `..data`.
    const names = await nodeDisk.readdir(resolve(this.#context.cwd, folder))
    for (const name of names.filter((each) => !each.startsWith('.') && each !== 'node_modules')) {
      await this.add(join(folder, name), depth + 1)
    }
  }

  #addBytes(file: string, bytes: Buffer, isInFolder: boolean): void {
    try {
      this.texts.push({ file, text: fileText(bytes, 'this'), isInFolder })
    } catch (error) {
      const line = bytes
        .toString()
        .split(/[\0\uFFFD]/, 1)[0]
        .split('\n').length
      this.problems.push({ place: { file, line }, text: (error as Error).message })
    }
  }
}

function requireSize(bytes: number): void {
  if (bytes > FILE_BYTES_MAX) throw new Error(`it is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB`)
}

async function readAll(input: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of input) {
    bytes += chunk.length
    requireSize(bytes)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
