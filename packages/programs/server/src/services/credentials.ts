// A standalone service without a login lends its own Kafka credentials to every caller.

/** Whether a client with these settings authenticates, with SASL or with a certificate. */
export function hasCredentials(settings: Readonly<Record<string, string>>): boolean {
  const protocol = settings['security.protocol']?.trim().toUpperCase() ?? 'PLAINTEXT'
  const hasKey = Boolean(settings['ssl.keystore.location'] || settings['ssl.keystore.key'])
  return protocol.startsWith('SASL') || (protocol === 'SSL' && hasKey)
}
