// The settings with which clients log in to a secured test broker. Every user has the same SCRAM password, so the
// settings do not depend on the declarations, and a test needs none of production's secrets.
import { OdradekError } from '@odradek/base'

/** The only user that ACLs do not restrict. The nodes and their services log in as this user too. */
export const SUPERUSER = 'superuser'
export const PASSWORD = 'test-password'

/** For `new Kafka()` of Odradek or kafkajs. */
export interface LoginOptions {
  readonly brokers: string[]
  readonly sasl: { readonly mechanism: 'scram-sha-512'; readonly username: string; readonly password: string }
}

/** librdkafka is the base of Confluent's clients for Python, Go, .NET and Node. */
export type PropertiesFormat = 'java' | 'librdkafka'

export function loginOptions({ brokers, user }: { brokers: string; user: string }): LoginOptions {
  return { brokers: brokers.split(','), sasl: { mechanism: 'scram-sha-512', username: user, password: PASSWORD } }
}

/** Each kind of client rejects or warns about the other's names for the credentials. */
export function loginProperties({ brokers, sasl }: LoginOptions, format: PropertiesFormat): Record<string, string> {
  const { username, password } = sasl
  const common = {
    'bootstrap.servers': brokers.join(),
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'SCRAM-SHA-512'
  }
  if (format === 'librdkafka') return { ...common, 'sasl.username': username, 'sasl.password': password }
  if (format !== 'java') {
    throw new OdradekError('CONFIG_INVALID', `The format of the properties must be java or librdkafka, not ${format}`)
  }

  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  const quoted = username.replace(/["\\]/g, '\\$&')
  return { ...common, 'sasl.jaas.config': `${module} required username="${quoted}" password="${password}";` }
}
