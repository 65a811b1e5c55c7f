import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { OdradekError } from '@odradek/base'

/** A PEM file, or else the `ssl.*` settings of a listener. */
export interface KeySource {
  readonly keyStore?: string | undefined
  readonly listenerTls?: Readonly<Record<string, string>> | undefined
  /** The `ssl.*` settings of the listener whose trust store verifies client certificates. */
  readonly clientTrust?: Readonly<Record<string, string>> | undefined
}

/** The key and its certificates; undefined without a source. */
export async function readPem({ keyStore, listenerTls }: KeySource, name?: string): Promise<string | undefined> {
  if (keyStore !== undefined) return readKeyStore(keyStore, name)
  if (listenerTls === undefined) return undefined
  const { key, cert } = await (await import('../stores.ts')).loadStores(listenerTls, readFile, 'server')
  return `${key}\n${cert}`
}

/** Returns the TLS options that request a client certificate, if the source has `clientTrust`. */
export async function readClientTrust({ clientTrust }: KeySource) {
  if (clientTrust === undefined) return undefined
  const { ca } = await (await import('../stores.ts')).loadStores(clientTrust, readFile)
  return { ...(ca && { ca }), clientAuth: 'requested', ignoresUntrusted: true } as const
}

/**
 * Reads a PEM file with a private key and its certificates, so that an invalid file fails at startup instead of at the
 * first connection.
 */
export function readKeyStore(path: string, name = 'console'): string {
  try {
    const pem = readFileSync(path, 'utf8')
    if (!new X509Certificate(pem).checkPrivateKey(createPrivateKey(pem)))
      throw new Error('its first certificate does not match its key')
    return pem
  } catch (cause) {
    const message = `The ${name} cannot serve TLS with ${path}: ${(cause as Error).message}. It needs a PEM file with an unencrypted key and its certificates.`
    throw new OdradekError('CONSOLE_ADDRESS', message, { cause })
  }
}
