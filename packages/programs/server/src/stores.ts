import { OdradekError } from '@odradek/base'
import { adminConfigDefinitions } from '@odradek/config'
import { loadTls, readTlsSettings } from '@odradek/transport'
import type { TlsOptions } from '@odradek/world'

/** Reads the key store and trust store (PEM, PKCS12 or JKS) configured in a client's `ssl.*` settings. */
export function loadStores(
  settings: Readonly<Record<string, string>>,
  readFile: (path: string) => Promise<Buffer>,
  side?: 'client' | 'server'
): Promise<TlsOptions> {
  const unknown = Object.keys(settings).find((name) => name.startsWith('ssl.') && !adminConfigDefinitions.has(name))
  if (unknown !== undefined) throw new OdradekError('CONFIG_INVALID', `The setting ${unknown} is not supported`)
  return loadTls(readTlsSettings(settings), readFile, { side, clock: Date })
}
