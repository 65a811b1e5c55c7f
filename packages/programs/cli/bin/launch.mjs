// The launcher of all Odradek executables. It is plain JavaScript, so that an old Node gets far enough to report its
// version.
//
// The first line of each executable is `#!/usr/bin/env node`: the only one that Linux, macOS, Alpine and npm's shims
// for Windows all understand. That line cannot pass flags to Node, so a server sets them while it runs
// (server-heap.mjs).
import module from 'node:module'
import { fileURLToPath } from 'node:url'
import { endWithNpm } from './end-with-npm.mjs'
import { exitOnOldNode } from './node-version.mjs'

/**
 * A broker reports its start (run-server.ts). Other servers, and a broker that waits for its cluster, have loaded their
 * code by then.
 */
const LOADING_MS_MAX = 2000
/** server-scripts.ts has taken its cache of code by then. */
const AFTER_START_MS = 100

/** Imports `entry` (a URL) and runs its `main(argv)`, whose result is the exit code. */
export async function launch(entry, { isServer = false } = {}) {
  exitOnOldNode()
  endWithNpm()
  const isCheckout = String(entry).endsWith('.ts')
  if (isServer) prepareServer()
  // Loading sources makes garbage: a young generation that grows at once needs few collections. After a change of
  // flags, though, V8 refuses the cached code of Node's own modules, which costs a built package more than it saves,
  // and the code that other programs left in a cache that NODE_COMPILE_CACHE has opened.
  else if (isCheckout && module.getCompileCacheDir?.() === undefined)
    process.getBuiltinModule('node:v8').setFlagsFromString('--semi-space-growth-factor=16')
  const checkoutCache = fileURLToPath(new URL('../../../../node_modules/.cache/odradek', import.meta.url))
  // Deno has none of the functions for the compile cache.
  module.enableCompileCache?.(isCheckout ? checkoutCache : undefined)
  if (isCheckout) resolveSourcesQuickly()
  try {
    const { main } = await import(entry)
    process.exitCode = await main(process.argv.slice(2))
  } catch (thrown) {
    const error = /** @type {NodeJS.ErrnoException | undefined} */ (thrown)
    console.error(process.env.ODRADEK_STACK === undefined && error?.code !== undefined ? error.message : error)
    process.exitCode = 1
  }
}

/**
 * Node asks the disk about each import, which is a third of a start from the sources. The sources of a checkout are ES
 * modules that name each other by whole paths, without links, so a relative import needs no search, and a package needs
 * only one.
 */
export function resolveSourcesQuickly() {
  const folders = ['../../../', '../../../../test/'].map((path) => new URL(path, import.meta.url).href)
  const isSource = (url) =>
    url.endsWith('.ts') && !url.includes('/node_modules/') && folders.some((folder) => url.startsWith(folder))
  const packages = new Map()
  module.registerHooks({
    resolve(specifier, context, next) {
      if (!isSource(context.parentURL ?? '')) return next(specifier, context)
      if (specifier.startsWith('@odradek/')) {
        if (!packages.has(specifier)) packages.set(specifier, { ...next(specifier, context), shortCircuit: true })
        return packages.get(specifier)
      }
      const url = specifier.startsWith('.') ? new URL(specifier, context.parentURL).href : ''
      return isSource(url) ? { url, format: 'module-typescript', shortCircuit: true } : next(specifier, context)
    }
  })
}

function prepareServer() {
  // The warning about node:ffi, through which a server makes system calls, looks like a broker error.
  const printers = process.listeners('warning')
  process.removeAllListeners('warning').on('warning', (warning) => {
    if (warning.name !== 'ExperimentalWarning') for (const print of printers) print(warning)
  })
  const loaded = new Promise((resolve) => {
    setTimeout(resolve, LOADING_MS_MAX).unref()
    process.once('odradek:started', () => setTimeout(resolve, AFTER_START_MS).unref())
  })
  void loaded.then(async () => {
    const { keepHeapSmall, putEventLoopFirst } = await import('./server-heap.mjs')
    // Node writes its compile cache at the exit, which a killed server never reaches.
    module.flushCompileCache?.()
    keepHeapSmall()
    putEventLoopFirst()
  })
}
