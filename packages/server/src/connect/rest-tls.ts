// The certificates of a worker's HTTPS listeners, and of its requests to other workers. As in Apache Kafka, one setting
// with the prefix of the listeners hides all `ssl.*` settings without it, which then belong to the connections to
// brokers alone.
import { readFile } from 'node:fs/promises'
import { hasReason, OdradekError } from '@odradek/base'
import { ConfigError, oneOf, type Settings, withPrefix } from '@odradek/connect'
import { checkListenerTls, readTlsSettings, tlsLoader } from '@odradek/transport'
import type { TlsListenerOptions, TlsOptions, World } from '@odradek/world'

export type ListenersSetting = 'listeners' | 'admin.listeners'

const CLIENT_AUTH = 'ssl.client.auth'

/** Each call reads the files again. */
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
 * Each call reads the files again. Without a trust store, Apache Kafka's workers trust the certificates of their key
 * store.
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

/** An authority in the chain of a key is not trusted for that reason. PEM has no trusted entries to tell them apart. */
function withoutIssuers(certificates: readonly (string | Buffer)[], chain: string): string[] {
  const [own, ...issuers] = chain.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  const all = certificates.map((pem) => String(pem).trim())
  return all.filter((pem, at) => pem === own || !issuers.includes(pem) || all.indexOf(pem) !== at)
}

/** The prefix would silently open a listener that is meant to ask for certificates. */
export function checkClientAuth(worker: Settings, setting: ListenersSetting): void {
  const prefix = tlsPrefix(worker, setting)
  const name = prefix + CLIENT_AUTH
  const isHidden = !(name in worker) && (worker[CLIENT_AUTH]?.trim().toLowerCase() ?? 'none') !== 'none'
  if (isHidden)
    throw new ConfigError(
      `${CLIENT_AUTH} has no effect on ${setting} beside settings with the prefix ${prefix}: set ${name}`
    )
}

function tlsPrefix(worker: Settings, setting: ListenersSetting): string {
  const prefix = `${setting}.https.`
  return Object.keys(worker).some((name) => name.startsWith(prefix)) ? prefix : ''
}
