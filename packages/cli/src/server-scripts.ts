// Loads a broker of the built package from its scripts (scripts/build/bundle.mjs), with the bytecode of an earlier
// start.
//
// Node's compile cache is taken before a module runs, so it lacks nearly all functions. The cache of this file is taken
// after a node has started. It is in the folder of Node's cache, whose settings apply. A missing or unusable cache only
// makes the start slower. A startup snapshot of Node is no alternative: it needs more CPU time and more memory.
import { closeSync, fstatSync, openSync, readFileSync, readSync, statSync } from 'node:fs'
import module from 'node:module'
import { basename, join } from 'node:path'
import { Script } from 'node:vm'

/** The event of `process` after which the scripts have compiled the code of a start. */
const STARTED_EVENT = 'odradek:started'

/** The first requests are answered before the cache is taken, and their code becomes a part of it. */
const SAVE_DELAY_MS = 50

/** Most starts need few of these modules, which take megabytes and milliseconds. */
const LAZY_MODULES = new Set(['node:crypto', 'node:dns/promises', 'node:perf_hooks', 'node:sqlite', 'node:zlib'])

type Exports = Record<string, unknown>
/** The value of a script. `origin` is a file name beside the scripts. */
type Body = (exports: Exports, require: (name: string) => unknown, origin: string) => void

const folder = join(import.meta.dirname, '../scripts')
const requireOther = module.createRequire(import.meta.url)
const loaded = new Map<string, Exports>()
/** The scripts without a usable cache, by the path of that cache. */
const unsaved = new Map<string, Script>()

/** Returns the exports of the script `name` (`./broker-….js`). */
export function loadScript(name: string): Exports {
  const path = join(folder, name)
  let exports = loaded.get(path)
  if (exports === undefined) {
    exports = {}
    loaded.set(path, exports)
    const body: Body = compile(path).runInThisContext()
    body(exports, requireInScript, path)
  }
  return exports
}

function requireInScript(name: string): unknown {
  if (name.startsWith('./')) return loadScript(name)
  if (!LAZY_MODULES.has(name)) return requireOther(name)
  // The proxy is a prototype, because the bundler's object for `import * as` keeps that of the module.
  return Object.create(new Proxy({}, { get: (_, key) => Reflect.get(process.getBuiltinModule(name) as object, key) }))
}

function compile(path: string): Script {
  const source = readFileSync(path, 'utf8')
  const caches = module.getCompileCacheDir()
  if (caches === undefined) return new Script(source, { filename: path })
  // V8 compares only the length of a source. The name of a script has the hash of its content, and its time shows a
  // later edit.
  const cache = join(caches, `odradek-${basename(path, '.js')}-${statSync(path).mtimeMs}`)
  const cachedData = readCache(cache)
  const script = new Script(source, { filename: path, cachedData })
  // The memory returns to the system now, and not at a collection that an idle node may never have.
  cachedData?.buffer.transfer(0)
  if (cachedData === undefined || script.cachedDataRejected) saveAfterStart(cache, script)
  return script
}

function readCache(path: string): Buffer<ArrayBuffer> | undefined {
  let file: number | undefined
  try {
    file = openSync(path, 'r')
    const { uid, size } = fstatSync(file)
    // The folder may be in /tmp, where another user could have left code.
    if (uid !== (process.geteuid?.() ?? uid)) return undefined
    const bytes = Buffer.allocUnsafeSlow(size)
    return readSync(file, bytes) === size ? bytes : undefined
  } catch {
    return undefined
  } finally {
    if (file !== undefined) closeSync(file)
  }
}

function saveAfterStart(cache: string, script: Script): void {
  if (unsaved.size === 0) {
    const { cachedDataVersionTag } = process.getBuiltinModule('node:v8')
    const tag = cachedDataVersionTag()
    // A cache that is taken after a flag of V8 has changed would be refused by the next start.
    process.once(STARTED_EVENT, () => setTimeout(() => cachedDataVersionTag() === tag && save(), SAVE_DELAY_MS))
  }
  unsaved.set(cache, script)
}

/** V8 trusts the content of a cache, so the file gets its name only when it is whole and on the disk. */
async function save(): Promise<void> {
  const { rename, rm, writeFile } = process.getBuiltinModule('node:fs/promises')
  for (const [cache, bytes] of [...unsaved].map(([cache, script]) => [cache, script.createCachedData()] as const)) {
    const temporary = `${cache}.${process.pid}`
    await writeFile(temporary, bytes, { flag: 'wx', mode: 0o600, flush: true })
      .then(() => rename(temporary, cache))
      .catch(() => rm(temporary, { force: true }))
      .catch(() => undefined)
    bytes.buffer.transfer(0)
  }
}
