// TLS for a worker's HTTPS listeners and for its requests to other workers. As in Apache Kafka, if any setting has the
// listener prefix (such as `listeners.https.`), all unprefixed `ssl.*` settings apply only to broker connections.
import { readFile } from 'node:fs/promises'
import { hasReason, OdradekError } from '@odradek/base'
import { ConfigError, oneOf, type Settings, withPrefix } from '@odradek/connect'
import { checkListenerTls, readTlsSettings, tlsLoader } from '@odradek/transport'
import type { TlsListenerOptions, TlsOptions, World } from '@odradek/world'

export type ListenersSetting = 'listeners' | 'admin.listeners'

const CLIENT_AUTH = 'ssl.client.auth'

/** The returned function rereads the files on each call. */
export function listenerTlsLoader(
  world: World,
  worker: Settings,
  setting: ListenersSetting
): () => Promise<TlsListenerOptions> {
  const loadStores = storesLoader(worker, setting, 'server')
  return () => loadListenerTls(world, worker, setting, loadStores)
}

async function loadListenerTls(
  { network }: World,
  worker: Settings,
  setting: ListenersSetting,
  loadStores: () => Promise<TlsOptions>
): Promise<TlsListenerOptions> {
  const prefix = tlsPrefix(worker, setting)
  const name = prefix + CLIENT_AUTH
  const clientAuth = oneOf({ [name]: worker[name]?.toLowerCase() ?? 'none' }, name, ['none', 'requested', 'required'])
  const options = { ...(await loadStores()), clientAuth }
  if (options.cert === undefined) {
    const hint =
      prefix === ''
        ? 'or ssl.keystore.location'
        : 'because one setting with this prefix hides all those without the prefix'
    throw new ConfigError(`${setting}: HTTPS has no certificate: set ${setting}.https.ssl.keystore.location, ${hint}`)
  }
  await checkListenerTls(network, options, setting).catch((error: Error) => {
    throw new ConfigError(error.message, { cause: error })
  })
  return options
}

/**
 * The returned function rereads the files on each call. As in Apache Kafka, a worker without a trust store trusts the
 * certificates in its key store.
 */
export function storesLoader(worker: Settings, setting: ListenersSetting, side?: 'server'): () => Promise<TlsOptions> {
  const prefix = tlsPrefix(worker, setting)
  const load = tlsLoader(readFile, { side, clock: Date, prefix })
  const loadTrusted = tlsLoader(readFile, { prefix })
  return async () => {
    try {
      const settings = readTlsSettings(withPrefix(worker, prefix))
      const options = await load(settings)
      if (options.ca !== undefined || options.cert === undefined) return options
      const { ca = [] } = await loadTrusted({
        ...readTlsSettings({}),
        'ssl.truststore.certificates': settings['ssl.keystore.certificate.chain'],
        'ssl.truststore.location': settings['ssl.keystore.location'],
        'ssl.truststore.password': settings['ssl.keystore.password'],
        'ssl.truststore.type': settings['ssl.keystore.type']
      })
      const isPem = settings['ssl.keystore.type'].toUpperCase() === 'PEM'
      return { ...options, ca: isPem ? withoutIssuers(ca, String(options.cert)) : ca }
    } catch (error) {
      if (!(error instanceof OdradekError)) throw error
      if (hasReason(error, 'SETTING_INVALID')) {
        throw ConfigError.forSetting({ ...error.details, setting: prefix + error.details.setting })
      }
      throw new ConfigError(`${setting}: ${error.message}`, { cause: error })
    }
  }
}

/**
 * Removes the CAs that appear only in the key's certificate chain, which does not make them trusted. PEM does not mark
 * trusted entries.
 */
function withoutIssuers(certificates: readonly (string | Buffer)[], chain: string): string[] {
  const [own, ...issuers] = chain.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  const all = certificates.map((pem) => String(pem).trim())
  return all.filter((pem, at) => pem === own || !issuers.includes(pem) || all.indexOf(pem) !== at)
}

/** Throws if prefixed settings hide `ssl.client.auth`, which would silently disable client authentication. */
export function checkClientAuth(worker: Settings, setting: ListenersSetting): void {
  const prefix = tlsPrefix(worker, setting)
  const name = prefix + CLIENT_AUTH
  const isHidden = !(name in worker) && (worker[CLIENT_AUTH]?.trim().toLowerCase() ?? 'none') !== 'none'
  if (isHidden)
    throw new ConfigError(
      `${CLIENT_AUTH} has no effect on ${setting} alongside settings with the prefix ${prefix}: set ${name}`
    )
}

function tlsPrefix(worker: Settings, setting: ListenersSetting): string {
  const prefix = `${setting}.https.`
  return Object.keys(worker).some((name) => name.startsWith(prefix)) ? prefix : ''
}
