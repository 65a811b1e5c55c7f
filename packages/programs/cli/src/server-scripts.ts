// Loads the built package's broker from its scripts (scripts/build/bundle.mjs), using bytecode cached by an earlier
// run.
//
// Node's compile cache is created before a module runs, so it lacks nearly all functions. This cache is created after a
// node has started. It is stored in Node's compile cache directory, and follows the same settings. A missing or
// unusable cache only slows down startup. A Node startup snapshot would need more CPU time and more memory.
import { closeSync, fstatSync, openSync, readFileSync, readSync, statSync } from 'node:fs'
import module from 'node:module'
import { basename, join } from 'node:path'
import { Script } from 'node:vm'

/** The `process` event that signals that the startup code has been compiled. */
const STARTED_EVENT = 'odradek:started'

/** Delays saving the cache, so that it includes the code that handles the first requests. */
const SAVE_DELAY_MS = 50

/** Loaded lazily, because they cost megabytes and milliseconds, and most runs need few of them. */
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
  const caches = module.getCompileCacheDir?.()
  if (caches === undefined) return new Script(source, { filename: path })
  // V8 validates a cache only by the source's length. The script's name contains a content hash, and its modification
  // time detects later edits.
  const cache = join(caches, `odradek-${basename(path, '.js')}-${statSync(path).mtimeMs}`)
  const cachedData = readCache(cache)
  const script = new Script(source, { filename: path, cachedData })
  // Free the memory now, because an idle node may never run a garbage collection.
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
    // A cache that is created after a V8 flag has changed would be rejected at the next startup.
    process.once(STARTED_EVENT, () => setTimeout(() => cachedDataVersionTag() === tag && save(), SAVE_DELAY_MS))
  }
  unsaved.set(cache, script)
}

/** V8 trusts a cache's content, so the file is renamed into place only once it is complete and synced. */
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
