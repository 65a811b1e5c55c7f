// Bugs that leave a node's services more open than its client listeners, or on old certificates.
import type { Mutant } from './mutant.ts'

const CHOICE = 'packages/server/src/services/followed-listeners.ts'
const CHOICE_TEST = 'packages/server/test/followed-listeners.test.ts'
const SOCKET_TEST = 'packages/server/test/service-logins.test.ts'

export const serviceListenerMutants: readonly Mutant[] = [
  {
    name: 'services: a private TLS listener opens the registry',
    breaks: 'a service is as closed as the client listeners',
    file: CHOICE,
    edits: [[' && mayBeAnonymous', '']],
    killedBy: { file: CHOICE_TEST, title: 'the services follow a client listener, and the setting replaces the choice' }
  },
  {
    name: 'services: the setting does not narrow the logins',
    breaks: 'only the named listeners count',
    file: CHOICE,
    edits: [['isNamed ? named : listeners', 'listeners']],
    killedBy: { file: CHOICE_TEST, title: 'the services follow a client listener, and the setting replaces the choice' }
  },
  {
    name: 'services: a running service keeps the old key',
    breaks: "a service presents its listener's current certificate",
    file: 'packages/server/src/services/served-by-child.ts',
    edits: [['this.#supervisor.running?.send(options)', '']],
    killedBy: {
      file: CHOICE_TEST,
      title: 'a running service gets a new key, restarts for a new truststore, and reports its own certificate'
    }
  },
  {
    name: 'services: the doctor overlooks an anonymous super user',
    breaks: 'the doctor reports a service that is more open than the client listeners',
    file: 'packages/server/src/services/status.ts',
    edits: [['!authorizer.superUsers.includes(principal) && ', '']],
    killedBy: {
      file: CHOICE_TEST,
      title: 'a service without a login is reported only if the client listeners require one'
    }
  },
  {
    name: "services: a deleted user's stream continues",
    breaks: "a deleted user's streams end within a minute",
    file: 'packages/operations/src/cluster/logins.ts',
    edits: [['(credentials, {}, STREAM_TRUST_MS)', '(credentials, {})']],
    killedBy: { file: SOCKET_TEST, title: 'the password of an open stream is checked again within half a minute' }
  },
  {
    name: 'services: a running registry stays open after its listener closes',
    breaks: 'a service is as closed as the client listeners',
    file: 'packages/server/src/console/node-console.ts',
    edits: [[' && followedListeners(config).hasAnonymousTls', '']],
    killedBy: { file: CHOICE_TEST, title: 'a change of settings can close the registry to anonymous callers' }
  },
  {
    name: "services: the HTTP service accepts a private listener's tokens",
    breaks: 'a service is as closed as the client listeners',
    file: CHOICE,
    edits: [['clients.includes(one) || one ===', 'true || one ===']],
    killedBy: { file: CHOICE_TEST, title: "a private listener's unsigned tokens count only if" }
  },
  {
    name: "services: the registry accepts a private listener's unsigned tokens",
    breaks: 'a service is as closed as the client listeners',
    file: CHOICE,
    edits: [['isNamed || !one.takesUnsignedTokens', 'true']],
    killedBy: { file: SOCKET_TEST, title: "the services accept the inter-broker listener's unsigned tokens only if" }
  }
]
