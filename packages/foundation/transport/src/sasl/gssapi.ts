// The client's side of SASL/GSSAPI (RFC 4752), and the options of Krb5LoginModule. As in Apache Kafka there is no
// security layer: Kerberos proves the names, and TLS protects the traffic.
import { OdradekError } from '@odradek/base'
import type { AdminSettings } from '@odradek/config'
import { authenticationFailed, type JaasEntry } from '@odradek/security'
import type { Kerberos, KerberosContext, KerberosKey, KerberosLogin, World } from '@odradek/world'
import type { CustomSaslMechanism, SaslConversation } from '../client-security.ts'

type Options = JaasEntry['options']
export type KerberosSettings = Pick<
  AdminSettings,
  `sasl.kerberos.${'service.name' | 'min.time.before.relogin' | 'ticket.renew.jitter' | 'ticket.renew.window.factor'}`
>

/** A bit of the first byte of the broker's offer and of the client's choice. */
export const NO_SECURITY_LAYER = 1

const invalid = (message: string) => new OdradekError('CONFIG_INVALID', message)
const isOn = (value: string | undefined): boolean => value?.toLowerCase() === 'true'
const withoutScheme = (path = ''): string => path.replace(/^file:(\/\/)?/, '')

export function requireKerberos({ kerberos }: World): Kerberos {
  if (kerberos === undefined) throw invalid('GSSAPI needs the Kerberos library of a real machine')
  return kerberos
}

/** Throws CONFIG_INVALID. */
export function kerberosKey({ useKeyTab, keyTab, principal }: Options): KerberosKey {
  if (isOn(useKeyTab) && !principal) throw invalid('Krb5LoginModule needs a principal for its keytab')
  return { principal, keytab: isOn(useKeyTab) ? withoutScheme(keyTab) : undefined }
}

/** The options of the Kerberos modules in a section, in the order in which Java would try them. */
export function kerberosModules({ kerberosPrincipal }: World, entries: readonly JaasEntry[]): Options[] {
  const own = entries.filter(({ module }) => module === 'kerberos')
  const tried = own.slice(0, own.findIndex(({ mayFail }) => !mayFail) + 1 || own.length)
  return tried.map(({ options }) => (kerberosPrincipal ? { ...options, principal: kerberosPrincipal } : options))
}

/** The first module that gets a ticket logs in. Throws CONFIG_INVALID. */
export function gssapiMechanism(world: World, settings: KerberosSettings, ...modules: Options[]): CustomSaslMechanism {
  const service = serviceName(settings, modules.find((options) => 'serviceName' in options) ?? {})
  const logins = modules.map((options) => kerberosLogin(settings, options))
  const kerberos = requireKerberos(world)
  return {
    name: 'GSSAPI',
    authenticate: (conversation) =>
      exchange(kerberos, logins, service, conversation).catch((cause: OdradekError) => {
        const { code, message, retriable } = cause
        if (code === 'SASL_AUTHENTICATION_FAILED') {
          for (const login of logins) kerberos('onRefused', login).catch(() => {})
        }
        if (code !== 'KERBEROS_FAILED') throw cause
        // An unavailable KDC is a retriable error, so that it does not fail a producer's records.
        if (retriable) throw new OdradekError('CONNECTION_FAILED', message, { cause, retriable })
        throw new OdradekError('SASL_LOGIN_FAILED', message, { cause })
      })
  }
}

function serviceName(settings: KerberosSettings, options: Options): string {
  const service = settings['sasl.kerberos.service.name'] ?? options.serviceName
  if (!service) throw invalid('sasl.kerberos.service.name is missing: set it to the name of the brokers, often kafka')
  if (service !== (options.serviceName ?? service))
    throw invalid(`sasl.kerberos.service.name is ${service}, but Krb5LoginModule has ${options.serviceName}`)
  return service
}

function kerberosLogin(settings: KerberosSettings, options: Options): KerberosLogin {
  // As in Java, a ticket cache names its own principal, and a keytab without one is not used.
  const isCacheOnly = isOn(options.useTicketCache) && options.principal === undefined
  const login: KerberosLogin = {
    ...kerberosKey(isCacheOnly ? {} : options),
    ticketCache: isOn(options.useTicketCache) ? withoutScheme(options.ticketCache) : undefined,
    renewWindowFactor: settings['sasl.kerberos.ticket.renew.window.factor'],
    renewJitter: settings['sasl.kerberos.ticket.renew.jitter'],
    reloginMinMs: settings['sasl.kerberos.min.time.before.relogin']
  }
  if ((login.keytab ?? login.ticketCache) === undefined)
    throw invalid('Krb5LoginModule needs useKeyTab=true or useTicketCache=true')
  return login
}

async function initiate(
  kerberos: Kerberos,
  [login, ...others]: readonly KerberosLogin[],
  target: { service: string; host: string }
): Promise<KerberosContext> {
  try {
    return await kerberos('initiate', login, target)
  } catch (error) {
    // A temporary KDC outage must not change which principal logs in.
    if (others.length === 0 || (error as OdradekError).retriable) throw error
    return initiate(kerberos, others, target)
  }
}

async function exchange(
  kerberos: Kerberos,
  logins: readonly KerberosLogin[],
  service: string,
  { host, send }: SaslConversation
) {
  const { contextId, token } = await initiate(kerberos, logins, { service, host })
  try {
    // Redpanda responds to the ticket with an empty token, and to an empty one with its offer.
    const response = await send(token)
    const wrappedOffer = response.length === 0 ? await send(Buffer.alloc(0)) : response

    // Only a broker that could read the ticket can sign its offer.
    const offer = await kerberos('unwrap', contextId, wrappedOffer)
    if (offer.length !== 4 || (offer[0] & NO_SECURITY_LAYER) === 0)
      throw authenticationFailed(`${host} demands a security layer of GSSAPI`)
    await send(await kerberos('wrap', contextId, Buffer.of(NO_SECURITY_LAYER, 0, 0, 0)))
  } finally {
    kerberos('release', contextId).catch(() => {})
  }
}
