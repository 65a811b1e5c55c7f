// Runs Kerberos calls in one child process, which starts on the first call and restarts after a crash. A thread is not
// enough: the library waits 30 seconds for an unresponsive KDC, and Node cannot exit while a thread is in such a call.
import type { ChildProcess } from 'node:child_process'
import { errorText, OdradekError } from '@odradek/base'
import type { KerberosCalls } from '../../kerberos.ts'
import { environmentProperties } from '../java-properties.ts'

export interface KerberosRequest {
  readonly id: number
  readonly name: keyof KerberosCalls
  readonly values: readonly unknown[]
}

export interface KerberosResponse {
  readonly id: number
  readonly value?: unknown
  readonly failure?: string
  readonly retriable?: boolean
}

const CALL_MS = 30_000
const WAITING_BYTES_MAX = 16 * 1024 * 1024
const CALL_BYTES = 1024
const PACKAGES = ['odradek', '@odradek/client', '@odradek/kafkajs', 'kafkajs']
const PROGRAM = 'node/kerberos/program.js'

const failed = (message: string, retriable = false) => new OdradekError('KERBEROS_FAILED', message, { retriable })

export class KerberosProcess {
  #child: ChildProcess | undefined
  readonly #waiting = new Map<number, (response: KerberosResponse) => void>()
  #waitingBytes = 0
  #nextId = 0

  call(name: KerberosRequest['name'], values: readonly unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const bytes = CALL_BYTES + (values.find(Buffer.isBuffer)?.length ?? 0)
      if (this.#waitingBytes + bytes > WAITING_BYTES_MAX) throw failed('Too many Kerberos logins are waiting', true)
      this.#child ??= this.#start()
      const child = this.#child
      const id = this.#nextId++
      // The child reports an unresponsive KDC sooner, so this timeout means that the child itself is hung, for example
      // on a keytab in an unreachable network share.
      const timer = setTimeout(() => this.#end(child, `no response within ${CALL_MS} ms`), CALL_MS)
      this.#waitingBytes += bytes
      this.#waiting.set(id, ({ value, failure, retriable }) => {
        clearTimeout(timer)
        this.#waiting.delete(id)
        this.#waitingBytes -= bytes
        if (failure === undefined) resolve(value)
        else reject(failed(failure, retriable))
      })
      child.send?.({ id, name, values } satisfies KerberosRequest, () => {})
    })
  }

  #start(): ChildProcess {
    const child = process.getBuiltinModule('node:child_process').fork(findProgram(), [], {
      env: environment(),
      execArgv: ['--no-warnings', '--max-semi-space-size=1'],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc']
    })
    child.on('message', (response: KerberosResponse) => this.#waiting.get(response.id)?.(response))
    child.on('error', (error) => this.#end(child, errorText(error)))
    child.on('exit', (code, signal) => this.#end(child, signal ?? `exit code ${code}`))
    child.unref()
    // The channel of Bun has no such method.
    child.channel?.unref?.()
    return child
  }

  #end(child: ChildProcess, reason: string): void {
    if (child !== this.#child) return
    this.#child = undefined
    if (child.pid !== undefined) child.kill('SIGKILL')
    const failure = `The process of the Kerberos library has exited: ${reason}`
    for (const [id, settle] of this.#waiting) settle({ id, failure, retriable: true })
  }
}

function environment(): NodeJS.ProcessEnv {
  // The child must not inherit the application's debugger and preloaded modules.
  const { NODE_OPTIONS: _, ...env } = process.env
  const properties = environmentProperties(env)
  if (properties.has('java.security.krb5.kdc'))
    throw failed('-Djava.security.krb5.kdc is not supported: name the realm and its KDC in krb5.conf')
  // Each call that waits for a KDC takes a thread.
  return { ...env, KRB5_CONFIG: properties.get('java.security.krb5.conf') || env.KRB5_CONFIG, UV_THREADPOOL_SIZE: '16' }
}

/** Finds the child's script next to the sources, in the built package, or in a bundled application's node_modules. */
function findProgram(): string {
  const { existsSync } = process.getBuiltinModule('node:fs')
  const path = process.getBuiltinModule('node:path')
  const modules = process.getBuiltinModule('node:module')
  const url: string | undefined = import.meta.url
  const own = url?.startsWith('file:') ? [process.getBuiltinModule('node:url').fileURLToPath(url)] : []
  const folders = [...own, process.argv[1] ?? '-', '-'].flatMap(
    (file) => modules.createRequire(path.resolve(file)).resolve.paths('odradek') ?? []
  )
  const found = [
    ...own.map((file) => file.replace(/kerberos-process\.ts$|$/, 'program.ts')),
    ...own.map((file) => path.join(file, '..', PROGRAM)),
    ...folders.flatMap((folder) => PACKAGES.map((name) => path.join(folder, name, 'lib/world', PROGRAM)))
  ].find(existsSync)
  if (found === undefined) throw failed('Kerberos needs the package odradek in node_modules, even next to a bundle')
  return found
}
