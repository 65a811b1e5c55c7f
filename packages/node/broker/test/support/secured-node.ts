// The authentication of a node with the listeners ONE and TWO, in virtual time and without sockets.
import { generateKeyPairSync, sign } from 'node:crypto'
import { BrokerConfig } from '@odradek/config'
import { type CertificateOptions, makeCertificate, type SaslMechanism } from '@odradek/security'
import { partial } from '@odradek/testkit/partial'
import type { ServerConnection } from '@odradek/transport'
import type { AuditEvent } from '../../src/access/audit-log.ts'
import { Authentication } from '../../src/authentication/authentication.ts'
import type { SaslSession } from '../../src/request/sasl-session.ts'
import { createWorld } from './virtual-node.ts'

export type Settings = Readonly<Record<string, string>>

export const NOW_MS = createWorld().clock.now()
export const ONE = 'listener.name.one.'
export const TWO = 'listener.name.two.'

const modules = {
  plain: 'org.apache.kafka.common.security.plain.PlainLoginModule',
  scram: 'org.apache.kafka.common.security.scram.ScramLoginModule',
  oauthbearer: 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule',
  kerberos: 'com.sun.security.auth.module.Krb5LoginModule'
}

export const jaas = (module: keyof typeof modules, options = ''): string => `${modules[module]} required ${options};`

export function issue(commonName: string, fields: Partial<CertificateOptions> = {}) {
  const keyPair = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const times = { notBeforeMs: NOW_MS - 1e9, notAfterMs: NOW_MS + 1e10 }
  return makeCertificate({ commonName, keyPair, serial: Buffer.of(1), ...times, ...fields })
}

/** A key of an identity provider. Its tokens last a day. */
export function signingKey(kid: string) {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  return {
    keySet: Buffer.from(JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid }] })),
    token(claims: object): string {
      const signed = `${part({ alg: 'EdDSA', kid })}.${part({ iat: 0, exp: NOW_MS / 1000 + 86_400, ...claims })}`
      return `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}`
    }
  }
}

export class SecuredNode {
  readonly world = createWorld()
  readonly image = { scramCredentials: new Map<string, object>(), delegationTokens: new Map<string, object>() }
  readonly audited: AuditEvent[] = []
  readonly config: BrokerConfig
  readonly authentication: Authentication

  constructor(protocol: string, settings: Settings, javaOptions?: BrokerConfig['javaOptions']) {
    const texts = {
      listeners: 'INNER://:1,ONE://:2,TWO://:3',
      'listener.security.protocol.map': `INNER:PLAINTEXT,ONE:${protocol},TWO:${protocol}`,
      'inter.broker.listener.name': 'INNER',
      'controller.listener.names': 'CONTROLLER',
      ...settings
    }
    this.config = new BrokerConfig(new Map(Object.entries(texts)), undefined, javaOptions)
    this.authentication = new Authentication({
      world: Object.assign(this.world, { network: {} }),
      config: this.config,
      image: () => partial(this.image),
      audit: partial({ logOnce: (event: AuditEvent) => this.audited.push(event) })
    })
  }

  /** Returns the certificates of ONE and TWO. */
  open() {
    return Promise.all(this.config.listeners.slice(1).map((endpoint) => this.authentication.listeners.open(endpoint)))
  }

  write(path: string, content: string | Buffer): Promise<void> {
    return this.world.disk.writeFileAtomic(path, Buffer.from(content))
  }

  check(settings: Settings): Promise<void> {
    const next = this.config.withDynamic({ perBroker: new Map(Object.entries(settings)) })
    return this.authentication.listeners.checkChange(next, Object.keys(settings))
  }

  change(settings: Settings): Promise<void> {
    this.config.reconfigure({ perBroker: new Map(Object.entries(settings)), clusterWide: new Map() })
    return this.authentication.listeners.whenCurrent()
  }

  connect(listenerName = 'ONE') {
    const connection = { id: 'c', listenerName, socket: { remoteAddress: '127.0.0.2' } } as ServerConnection
    const session = this.authentication.createSaslSession(connection) as SaslSession
    /** Returns the name of the user, or the error code. */
    async function login(mechanism: SaslMechanism): Promise<string | number | undefined> {
      const { errorCode } = session.handshake(mechanism.name, 1)
      if (errorCode !== 0) return errorCode
      const exchange = await mechanism.begin()
      for (let challenge: Buffer | undefined; ;) {
        const outcome = await session.authenticate(exchange.step(challenge) as Buffer)
        if (outcome.errorCode !== 0 || outcome.isComplete)
          return outcome.errorCode || connection.identity?.principal.name
        challenge = outcome.authBytes
      }
    }
    return { connection, session, login }
  }
}
