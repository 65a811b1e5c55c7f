// Mutants of packages/programs/embedded.
import type { Mutant } from '../mutant.ts'

export const embeddedMutants: readonly Mutant[] = [
  {
    name: 'a wildcard host opens the controller listener too',
    breaks: 'the controllers of an embedded cluster stay on loopback',
    file: 'packages/programs/embedded/src/addresses.ts',
    edits: [['properties.listeners.replace(', 'properties.listeners.replaceAll(']],
    killedBy: {
      file: 'packages/programs/embedded/test/addresses.test.ts',
      title: 'a wildcard host opens only the client listener'
    }
  },
  {
    name: 'an embedded broker reports its position as its id',
    breaks: "an embedded broker's id is its node.id",
    file: 'packages/programs/embedded/src/embedded-broker.ts',
    edits: [['this.#id = config.nodeId', '']],
    killedBy: {
      file: 'packages/programs/embedded/test/addresses.test.ts',
      title: 'a broker with its own node.id reports it'
    }
  },
  {
    name: 'a built-in service uses up an injected fault',
    breaks: "a fault reaches only the test's clients",
    file: 'packages/programs/embedded/src/request-faults.ts',
    edits: [[' || isServiceConnection(request)', '']],
    killedBy: {
      file: 'packages/programs/embedded/test/service-faults.slow.test.ts',
      title: 'a fault spares the registry'
    }
  },
  {
    name: 'an injected fault reaches the built-in services by default',
    breaks: "a fault reaches only the test's clients",
    file: 'packages/programs/embedded/src/request-faults.ts',
    edits: [['excludeServices = rule.clientId === undefined', 'excludeServices = false']],
    killedBy: {
      file: 'packages/programs/embedded/test/service-faults.slow.test.ts',
      title: 'a fault spares the registry'
    }
  },
  {
    name: 'pauses: a skip of simulateKafka leaves the timers behind',
    breaks: 'timers and clocks agree after a skip',
    file: 'packages/programs/embedded/src/simulate-kafka.ts',
    edits: [['this.#sim.skip(', 'this.#sim.jumpWallClocks(']],
    killedBy: {
      file: 'packages/programs/embedded/test/skip.sim.ts',
      title: 'a sleep that becomes due in a skip ends once'
    }
  },
  {
    name: "listeners in the settings get the machine's address",
    breaks: 'an embedded broker on loopback is reachable at its reported address',
    file: 'packages/programs/embedded/src/start-kafka.ts',
    edits: [
      ['toPlainObject(options.config).listeners === undefined ? hostForClients(host) : host', 'hostForClients(host)']
    ],
    killedBy: {
      file: 'packages/programs/embedded/test/addresses.test.ts',
      title: 'listeners in the settings do not get'
    }
  },
  {
    name: 'secured test broker: early clients are not held',
    breaks: 'no client sees a cluster without its users',
    file: 'packages/programs/embedded/src/start-kafka.ts',
    edits: [['if (options.secure) kafka.holdClients(started)', '']],
    killedBy: {
      file: 'packages/programs/embedded/test/secure.slow.test.ts',
      title: 'a client that connects during startup waits for its user'
    }
  },
  {
    name: 'secured test broker: the files can declare the superuser',
    breaks: 'a user may do what its declaration allows, and nothing else',
    file: 'packages/programs/embedded/src/test-security.ts',
    edits: [['name === SUPERUSER)', "name === '')"]],
    killedBy: {
      file: 'packages/programs/embedded/test/secure.slow.test.ts',
      title: 'the files cannot declare the superuser'
    }
  }
]
