// The child process of kerberos-process.ts.
import { accessSync, constants } from 'node:fs'
import { errorText } from '@odradek/base'
import { ConfigFiles } from './config-files.ts'
import { Contexts } from './contexts.ts'
import type { KerberosRequest, KerberosResponse } from './kerberos-process.ts'
import { KerberosError } from './library.ts'

function allows(path: string, mode: number): boolean {
  try {
    accessSync(path, mode)
    return true
  } catch {
    return false
  }
}

function open(): Contexts {
  const { env } = process
  // The library would ignore a missing file, and search DNS for a KDC.
  if (env.KRB5_CONFIG && !env.KRB5_CONFIG.split(':').some((path) => allows(path, constants.R_OK)))
    throw new KerberosError(`The Kerberos configuration ${env.KRB5_CONFIG} cannot be read`)
  // The library keeps its replay cache in a file, and a container's /var/tmp is often read-only.
  const folders = [env.TMPDIR ?? '', '/var/tmp', '/tmp', '/dev/shm']
  env.KRB5RCACHEDIR ??= folders.find((path) => allows(path, constants.W_OK)) ?? '/var/tmp'
  return new Contexts()
}

let contexts: Contexts | undefined
const configFiles = new ConfigFiles()
const configPaths = process.env.KRB5_CONFIG || '/etc/krb5.conf'

/** The library reloads a changed file, so the normalized copy must be kept up to date. */
function updateConfig(): void {
  const paths = configPaths
    .split(':')
    .map((path) => configFiles.readablePath(path))
    .join(':')
  if (paths !== (process.env.KRB5_CONFIG || configPaths)) process.env.KRB5_CONFIG = paths
}

async function respond({ id, name, values }: KerberosRequest): Promise<KerberosResponse> {
  try {
    if (contexts === undefined || name === 'initiate' || name === 'accept') updateConfig()
    contexts ??= open()
    return { id, value: await Reflect.apply(contexts[name], contexts, values) }
  } catch (error) {
    return { id, failure: errorText(error), retriable: error instanceof KerberosError && error.retriable }
  }
}

process.on('message', async (request: KerberosRequest) => process.send?.(await respond(request), () => {}))
// A normal exit would block on threads that are waiting for a KDC.
process.on('disconnect', () => {
  try {
    configFiles.removeCopies()
  } finally {
    process.kill(process.pid, 'SIGKILL')
  }
})
// These signals go to every process of a terminal or service, and a node still authenticates during its shutdown.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {})
