// Mutants of packages/node/broker, except the folders that have their own file.
import type { Mutant } from '../mutant.ts'

export const brokerMutants: readonly Mutant[] = [
  {
    name: 'access: a SASL listener admits anonymous clients',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/authentication.ts',
    edits: [["if (securityProtocol.startsWith('SASL')) return undefined", '']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title: 'accepts the right password, and treats a wrong password and an unknown user alike'
    }
  },
  {
    name: 'access: a login outlasts the removal of its user, if the name is reused at once',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/authentication.ts',
    edits: [['delta.removedScramCredentials.has(key) || ', '']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/credential-changes.test.ts',
      title: 'a user who is removed and recreated in one metadata update is disconnected'
    }
  },
  {
    name: 'access: an anonymous client gets a delegation token',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/delegation-tokens.ts',
    edits: [["identity.proof === 'none' || ", '']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/login-rules.test.ts',
      title: 'an anonymous client may not use the requests for delegation tokens'
    }
  },
  {
    name: 'access: a delegation token creates another',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/delegation-tokens.ts',
    edits: [[' || identity.isByToken', '']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/delegation-tokens.test.ts',
      title: ', a token logs its owner in until it expires'
    }
  },
  {
    name: 'access: an expired delegation token logs in',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/delegation-tokens.ts',
    edits: [[' || isExpired(token, wallClockMs)', '']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/login-rules.test.ts',
      title: 'a delegation token that has expired but is still stored has no login'
    }
  },
  {
    name: 'access: reauthentication changes the user',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/request/sasl-session.ts',
    edits: [['before.name !== principalName(principal)', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title: 'takes one re-authentication a second, the first one at once, and only as the same principal'
    }
  },
  {
    name: 'access: reauthentication changes the mechanism',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/request/sasl-session.ts',
    edits: [['mechanism !== this.#mechanism', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/login-rules.test.ts',
      title: 'a client reauthenticates only with its first mechanism'
    }
  },
  {
    name: 'access: a session outlives its token',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/request/sasl-session.ts',
    edits: [['expiresAtMs === undefined ? undefined', 'true ? undefined']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title: 'OAUTHBEARER accepts tokens that a known key signed for this broker, and ends the session when they expire'
    }
  },
  {
    name: 'access: unsigned tokens need no option',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/authentication/token-keys.ts',
    edits: [['.test(name)) ? options : undefined', '.test(name)) ? options : {}']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title:
        'OAUTHBEARER accepts unsigned tokens only if the login module names them and no setting asks for signatures'
    }
  },
  {
    name: 'liveness: a broker keeps waiting for a fenced peer',
    breaks: 'X3',
    file: 'packages/node/broker/src/cluster/broker-peers.ts',
    edits: [['imageListeners?.add(this.#closeOutdated)', '']],
    killedBy: { file: 'test/cluster/liveness/liveness.sim.ts', title: 'a vanished host' },
    simulation: 'test/cluster/liveness/liveness.sim.ts'
  },
  {
    name: 'metrics: a broker that answers again stays a suspect',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/cluster/request-batches.ts',
    edits: [['else this.unanswered.delete(nodeId)', '']],
    killedBy: {
      file: 'packages/node/broker/test/metrics/incidents.test.ts',
      title: 'a scrape probes only the active brokers'
    }
  },
  {
    name: 'metrics: a quorum of two does not miss its observer',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/controller-metrics.ts',
    edits: [['voters.length === 2 || ', '']],
    killedBy: { file: 'packages/node/broker/test/metrics/incidents.test.ts', title: 'an observer misses its vote' }
  },
  {
    name: 'metrics: the metadata directory is not measured',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/disk-metrics.ts',
    edits: [['metadataDirectory ? [metadataDirectory] : []', '[]']],
    killedBy: { file: 'packages/node/broker/test/metrics/incidents.test.ts', title: 'each directory reports its space' }
  },
  {
    name: 'metrics: each scrape sends another request to a hanging disk',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/disk-read.ts',
    edits: [['this.#running ??=', 'this.#running =']],
    killedBy: { file: 'packages/node/broker/test/metrics/incidents.test.ts', title: 'a hanging disk gets one request' }
  },
  {
    name: 'metrics: the crash of a sole replica counts as an unclean election',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/elections.ts',
    edits: [['old.replicas.length > 1 && ', '']],
    killedBy: {
      file: 'packages/node/broker/test/metrics/incidents.test.ts',
      title: 'every node reports the age of an unclean election'
    }
  },
  {
    name: 'metrics: a fenced broker counts as a broken link',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/link-metrics.ts',
    edits: [['isActive(peer) ?', 'peer ?']],
    killedBy: {
      file: 'packages/node/broker/test/metrics/incidents.test.ts',
      title: 'a scrape probes only the active brokers'
    }
  },
  {
    name: 'metrics: a scrape waits for a hanging disk',
    breaks: 'every incident has a series, and a healthy node has none',
    file: 'packages/node/broker/src/metrics/node-metrics.ts',
    edits: [['snapshotRead.get(),', 'metadata.statSnapshot(),']],
    killedBy: {
      file: 'packages/node/broker/test/metrics/incidents.test.ts',
      title: 'a node serves its metrics while its disk answers nothing'
    }
  },
  {
    name: 'stalls: a cluster without a limit misses its backups',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/node/broker/src/metrics/node-metrics.ts',
    edits: [['expectsBackups && backupMs <= 0', 'backupMs <= 0']],
    killedBy: { file: 'packages/node/broker/test/metrics/backup-metrics.test.ts', title: 'a backup is missing only if' }
  },
  {
    name: 'refused batches: refusals outlive their connection',
    breaks: 'X1',
    file: 'packages/node/broker/src/node/broker-server.ts',
    edits: [['this.refusedBatches.forget(connectionId)', '']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'refusals end with their connection'
    }
  },
  {
    name: 'access: any request is served before the login',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/node/dispatcher.ts',
    edits: [['session?.expects(apiKey) === true', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title:
        'closes the connection on a request before authentication, and lists the enabled mechanisms for an unknown one'
    }
  },
  {
    name: 'access: a session never expires',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/node/broker/src/node/dispatcher.ts',
    edits: [['connection.identity.sessionEndMs > this.#world.clock.monotonicMs()', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/authentication.test.ts',
      title: 'a session ends unless its client authenticates again'
    }
  },
  {
    name: 'failover: equal sequence numbers prove a retry',
    breaks: 'D1',
    file: 'packages/node/broker/src/produce/late-retries.ts',
    edits: [['? batch : undefined', '? batch : batch']],
    killedBy: {
      file: 'packages/node/broker/test/produce/late-retries.test.ts',
      title: 'other records with old sequence numbers are refused'
    },
    simulation: 'test/cluster/shapes/shapes.sim.ts'
  },
  {
    name: 'refused batches: only the latest refusal counts',
    breaks: 'D1',
    file: 'packages/node/broker/src/produce/refused-batches.ts',
    edits: [['const SEQUENCES_KEPT = 10', 'const SEQUENCES_KEPT = 1']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'a pipelining producer stores each in order and gets no sequence error'
    }
  },
  {
    name: "refused batches: a refusal expires with its connection's first",
    breaks: 'D1',
    file: 'packages/node/broker/src/produce/refused-batches.ts',
    edits: [['refusals.lastRequest = lastRequest', '']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: "a refusal still counts when its connection's earlier refusal expires"
    }
  },
  {
    name: 'refused batches: a real gap is never reported',
    breaks: 'X2',
    file: 'packages/node/broker/src/produce/refused-batches.ts',
    edits: [['refusals.byProducer.set(key, { ...refusal, sequences: withSequence(refusal, batch) })', '']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'a producer that gives up a refused batch gets a sequence error'
    }
  },
  {
    name: 'refused batches: a batch is refused although its predecessor is stored',
    breaks: 'X2',
    file: 'packages/node/broker/src/produce/refused-batches.ts',
    edits: [[' && !isStored(sequence)', '']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'a refusal affects no other producer, partition or connection'
    }
  },
  {
    name: 'refused batches: a corrupt batch fails the next one',
    breaks: 'X2',
    file: 'packages/node/broker/src/produce/refused-batches.ts',
    edits: [[' && errorCode !== ErrorCode.CORRUPT_MESSAGE', '']],
    killedBy: {
      file: 'packages/node/broker/test/produce/refused-batches.test.ts',
      title: 'an error that concerns one batch alone is not repeated for the next'
    }
  },
  {
    name: 'a repair revives deleted keys silently',
    breaks: 'O4',
    file: 'packages/node/broker/src/repair/repairs.ts',
    edits: [['log.state.removals.id !== removals.id', 'false']],
    killedBy: { file: 'packages/node/broker/test/repair/repairs.test.ts', title: 'that has missed tombstones' }
  },
  {
    name: 'pauses: a repair from an outdated replica is silent',
    breaks: 'O4',
    file: 'packages/node/broker/src/repair/repairs.ts',
    edits: [['gapEndOffset: removals.endOffset }', 'gapEndOffset: 0 }']],
    killedBy: {
      file: 'test/cluster/healing/pauses.sim.ts',
      title: 'a repair from a replica that missed removed tombstones is reported'
    }
  },
  {
    name: 'load: reads share the permits of changes',
    breaks: "a read never waits for another request's controller",
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['const shared = new Permits()', 'const shared = this.#otherPermits']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'no read waits for the permits of requests that wait'
    }
  },
  {
    name: 'load: reads that wait share the permits of the others',
    breaks: "a read never waits for another request's controller",
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['set(apiKey, new Permits())', 'set(apiKey, shared)']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'no read waits for the permits of requests that wait'
    }
  },
  {
    name: 'load: a read continues without a permit',
    breaks: 'a bounded heap',
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['await wait\n      release = await this.#admit(request)', 'await wait']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'a read that has waited without its permit needs one again'
    }
  },
  {
    name: 'load: queued reads ignore the memory for responses',
    breaks: 'bounded memory for responses',
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['memory()?.isFull !== true', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'queued reads wait while their responses are not read'
    }
  },
  {
    name: 'load: reads queue for memory behind slow consumers',
    breaks: 'no large request starves',
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['requestReserve(holder)', 'requestRoom(holder)']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'reads use the reserve of memory that waiting consumers leave'
    }
  },
  {
    name: 'load: the slice of large responses has no limit',
    breaks: 'a bounded turn',
    file: 'packages/node/broker/src/request/large-requests.ts',
    edits: [['sliceMsMax: LOOP.responseMsMax', 'sliceMsMax: Infinity']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'beside full load, hundreds of large responses'
    }
  },
  {
    name: 'load: a request that ends wastes the rest of its slice',
    breaks: 'no large request starves',
    file: 'packages/node/broker/src/request/slice-lane.ts',
    edits: [['if (hasTimeLeft)', 'if (false)']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'short large requests share a turn'
    }
  },
  {
    name: 'load: the slice of large responses does not grow with the load',
    breaks: 'no large request starves',
    file: 'packages/node/broker/src/request/slice-lane.ts',
    edits: [['Math.max(earnedMs, LOOP.turnMs)', 'LOOP.turnMs']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'beside full load, hundreds of large responses'
    }
  },
  {
    name: 'load: a huge response never goes to the back',
    breaks: 'no large request starves',
    file: 'packages/node/broker/src/request/slice-lane.ts',
    edits: [[' && !this.#hasWholeSlice', '']],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'a huge response does not hold up the next request'
    }
  }
]
