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
  // The library would pass over a missing file, and search DNS for a KDC.
  if (env.KRB5_CONFIG && !env.KRB5_CONFIG.split(':').some((path) => allows(path, constants.R_OK)))
    throw new KerberosError(`The Kerberos configuration ${env.KRB5_CONFIG} cannot be read`)
  // The library notes the tokens that it has seen in a file, and a container's /var/tmp is often read-only.
  const folders = [env.TMPDIR ?? '', '/var/tmp', '/tmp', '/dev/shm']
  env.KRB5RCACHEDIR ??= folders.find((path) => allows(path, constants.W_OK)) ?? '/var/tmp'
  return new Contexts()
}

let contexts: Contexts | undefined
const configFiles = new ConfigFiles()
const configPaths = process.env.KRB5_CONFIG || '/etc/krb5.conf'

/** The library reads a changed file again, so its copy must follow it. */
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
// An exit would wait for the threads that wait for a KDC.
process.on('disconnect', () => {
  try {
    configFiles.removeCopies()
  } finally {
    process.kill(process.pid, 'SIGKILL')
  }
})
// These reach all processes of a terminal or a service, and a node still logs in to others while it shuts down.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {})
