// A cluster that someone else runs. Programs log in on a listener of their own, with only the permissions of their roles.
// Topics are not created automatically, a policy limits retention and partitions, timestamps and rates are limited, and
// a reconciler runs `odradek apply --complete`. Brokers and the administrator use the other listener, as super users.
import assert from 'node:assert/strict'
import type { Grant } from '@odradek/security'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { odradek } from '../../apply/operator.ts'
import { user } from '../../apply/resources.ts'
import { withPolicy } from './policy.ts'

const CLIENT_PORT = 9094
const PASSWORD = 'test'
const RECONCILE_MS = 10_000
const LOGIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const QUOTAS = { producerByteRate: 2 ** 20, consumerByteRate: 2 ** 21, controllerMutationRate: 50 }

/** The options of a cluster in which these users can log in. */
export function restrictedOptions(users: readonly string[], settings: Readonly<Record<string, string>> = {}) {
  const passwords = users.map((name) => `user_${name}="${PASSWORD}"`).join(' ')
  return {
    extraListener: `CLIENTS://:${CLIENT_PORT}`,
    settings: {
      ...settings,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.clients.plain.sasl.jaas.config': `${LOGIN_MODULE} ${passwords};`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'auto.create.topics.enable': 'false',
      'log.message.timestamp.before.max.ms': '86400000',
      'log.message.timestamp.after.max.ms': '600000'
    }
  }
}

export function loginProperties(username: string): Record<string, string> {
  return {
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${LOGIN_MODULE} username="${username}" password="${PASSWORD}";`
  }
}

export function saslLogin(username: string) {
  return { mechanism: 'plain', username, password: PASSWORD } as const
}

/** A KafkaUser with quotas. `acls` has the format of the file. */
export function declareUser(name: string, grants: readonly Grant[], acls: readonly object[] = []): string {
  const roles = grants.map(({ role, names, isPrefix }) => ({
    role,
    ...names,
    patternType: isPrefix ? 'prefix' : 'literal'
  }))
  return user(name, { authorization: { type: 'simple', roles, acls }, quotas: QUOTAS })
}

export class Restrictions {
  /** The output of each later run of the reconciler that found a difference, or failed. */
  readonly corrections: string[] = []
  /** The addresses for programs. */
  readonly brokers: string[]
  readonly #cluster: { readonly sim: Simulation; readonly brokers: string[] }

  /** Applies the declarations, and starts the reconciler. `brokers` are the addresses for the administrator. */
  static async start(cluster: { sim: Simulation; brokers: string[] }, declarations: string): Promise<Restrictions> {
    const restrictions = new Restrictions(cluster)
    const { code, text } = await restrictions.#apply(declarations)
    assert.equal(code, 0, text)
    restrictions.#reconcileLater(declarations)
    return restrictions
  }

  private constructor(cluster: { sim: Simulation; brokers: string[] }) {
    this.#cluster = cluster
    this.brokers = cluster.brokers.map((address) => address.replace(/\d+$/, String(CLIENT_PORT)))
  }

  /** The options of a client on the machine of `world`. */
  login(username: string, world: World) {
    return { brokers: this.brokers, sasl: saslLogin(username), world: withPolicy(world) }
  }

  #apply(declarations: string) {
    return odradek(this.#cluster, 'apply - --complete --allow-loss', declarations, { machine: 'reconciler' })
  }

  #reconcileLater(declarations: string): void {
    const { sim } = this.#cluster
    const reconcile = async (): Promise<void> => {
      const { text } = await this.#apply(declarations)
      if (!text.includes('No changes')) this.corrections.push(text)
      this.#reconcileLater(declarations)
    }
    sim.at(RECONCILE_MS, 'reconcile', () => void reconcile().catch((error) => sim.fail(error)))
  }
}
