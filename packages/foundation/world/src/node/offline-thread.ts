// Runs user code in a separate thread that cannot open connections, and terminates the thread once it has a result.
// This guards against accidents; it is not a sandbox.
import { Worker } from 'node:worker_threads'

export interface OfflineOptions<Data> {
  readonly data: Data
  readonly env: Readonly<Record<string, string | undefined>>
  readonly timeoutMs: number
  /** A module that cannot find Odradek's packages from its own folder resolves them from this file. */
  readonly installationUrl: string
}

export interface OfflineThread {
  /** Imports a module. As in TypeScript's compiler, its imports need no extension, and work in a CommonJS package. */
  load(url: string): Promise<unknown>
  /** Resolves when the thread has nothing left to do. */
  untilIdle(): Promise<void>
}

/** This class is sent to the thread as source code, so it must not reference imports or other module-level values. */
type Job<Data, Result> = new (data: Data, thread: OfflineThread) => { run(): Promise<Result> }

type Message<Result> = { readonly result: Result } | { readonly address: string }

/** Rejects with the job's error, or with the code ENETDOWN if the job tries to connect. Its output is discarded. */
export async function runOffline<Data, Result>(
  job: Job<Data, Result>,
  { data, env, timeoutMs, installationUrl }: OfflineOptions<Data>
): Promise<Result> {
  const execArgv = [
    '--unhandled-rejections=strict',
    ...(process.features.typescript ? [] : ['--experimental-strip-types'])
  ]
  const options = { eval: true, workerData: data, env: { ...env }, execArgv, stdout: true, stderr: true }
  const thread = new Worker(
    `(${hookImports})(${JSON.stringify(installationUrl)}); (${runJob})(${job}, (url) => import(url))`,
    options
  )
  thread.stdout.resume()
  thread.stderr.resume()

  const { promise, resolve, reject } = Promise.withResolvers<Result>()
  const timer = setTimeout(() => reject(new Error(`it did not finish within ${timeoutMs / 1000} s`)), timeoutMs)
  thread.on('error', reject)
  thread.on('exit', (code) => reject(new Error(`it exited with code ${code}`)))
  thread.on('message', (message: Message<Result>) => {
    if ('result' in message) resolve(message.result)
    else reject(Object.assign(new Error(`it connects to ${message.address}`), { code: 'ENETDOWN' }))
  })

  try {
    return await promise
  } finally {
    clearTimeout(timer)
    await thread.terminate()
  }
}

// The functions below are also sent to the thread as source code.

async function runJob(Job: Job<unknown, unknown>, load: OfflineThread['load']): Promise<void> {
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads')

  // TLS and fetch connect through this method too. The socket stays silent until the thread ends.
  process.getBuiltinModule('node:net').Socket.prototype.connect = function (...args: unknown[]) {
    const [first, second] = args.flat()
    const { path, host = second, port = first } = Object(first)
    parentPort?.postMessage({ address: path || `${typeof host === 'string' ? host : 'localhost'}:${port}` })
    return Object.assign(this, { connecting: true })
  }

  // setImmediate keeps the thread alive, so that `beforeExit` fires again the next time that it is idle.
  const waiting: (() => void)[] = []
  process.on('beforeExit', () => {
    for (const resolve of waiting.splice(0)) setImmediate(resolve)
  })
  const untilIdle = () => new Promise<void>((resolve) => waiting.push(resolve))

  parentPort?.postMessage({ result: await new Job(workerData, { load, untilIdle }).run() })
}

function hookImports(installationUrl: string): void {
  const { resolve: resolveInstalled } = process.getBuiltinModule('node:module').createRequire(installationUrl)
  const { pathToFileURL } = process.getBuiltinModule('node:url')

  process.getBuiltinModule('node:module').registerHooks?.({
    resolve(specifier, context, next) {
      const canUseInstallation = /^@?odradek(\/|$)/.test(specifier) && context.parentURL !== installationUrl
      try {
        return next(specifier, context)
      } catch (error) {
        if (canUseInstallation) return { url: pathToFileURL(resolveInstalled(specifier)).href, shortCircuit: true }

        const stem = specifier.replace(/\.[cm]?js$/, '')
        const endings = specifier.startsWith('.') ? ['.ts', '.mts', '.cts', '.js', '/index.ts', '/index.js'] : []
        for (const ending of endings) {
          try {
            return next(stem + ending, context)
          } catch {
            // Report the error for the original specifier.
          }
        }
        throw error
      }
    },

    load(url, context, next) {
      const loaded = next(url, context)
      const hasImports = loaded.format === 'commonjs-typescript' && /^(import|export) /m.test(String(loaded.source))
      return hasImports ? { ...loaded, format: 'module-typescript' } : loaded
    }
  })
}
