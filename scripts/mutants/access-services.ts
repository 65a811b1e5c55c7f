// Bugs that give unauthorized access to the console, the schema registry, the HTTP service or Connect's REST API.
import type { Mutant } from './mutant.ts'

const breaks = 'a service serves only authorized callers'

export const serviceAccessMutants: readonly Mutant[] = [
  {
    name: 'access: a listener on any address opens a service',
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [['isReachableFrom(one, host))) return true', 'true)) return true']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10'
    }
  },
  {
    name: 'access: a loopback listener opens a service past the inter-broker listener',
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [['return listeners.every(admits)', 'return clients.every(admits)']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10'
    }
  },
  {
    name: 'access: a listener on a private network opens a service',
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [['isReachableFrom(one, client.host)', 'true']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10'
    }
  },
  {
    name: 'access: a listener for local tools opens a service behind a proxy',
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [[' && !isPrivate(one)', '']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10'
    }
  },
  {
    name: "access: a loopback listener's unsigned tokens count everywhere",
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [['mayAdmit(listeners, host, isForgeable)', 'true']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, only callers without valid credentials who bypass a listener lose the access of 0.10'
    }
  },
  {
    name: 'access: extra users are not reported',
    breaks,
    file: 'packages/server/src/services/admission.ts',
    edits: [['if (isLoopback(host)) return false', 'return false']],
    killedBy: {
      file: 'packages/server/test/admission.test.ts',
      title: 'on every layout, the registry is reported if valid credentials take a remote caller past a listener'
    }
  },
  {
    name: 'access: the console serves other sites',
    breaks,
    file: 'packages/console/src/index.ts',
    edits: [['requireSameOrigin(request, this.#options.hostNames ?? [])', '']],
    killedBy: {
      file: 'packages/console/test/admission.test.ts',
      title: 'other sites may link to the console, but cannot use it'
    }
  },
  {
    name: 'access: a read-only console makes changes',
    breaks,
    file: 'packages/console/src/index.ts',
    edits: [['this.#options.isReadOnly &&', 'false &&']],
    killedBy: {
      file: 'packages/console/test/admission.test.ts',
      title: 'a read-only console refuses every method that can change something'
    }
  },
  {
    name: 'access: the console serves a rejected login',
    breaks,
    file: 'packages/console/src/index.ts',
    edits: [['if (own === undefined) throw', 'if (false) throw']],
    killedBy: {
      file: 'packages/console/test/admission.test.ts',
      title: 'the console serves only a user whose password is accepted'
    }
  },
  {
    name: 'access: the console serves any host name',
    breaks,
    file: 'packages/console/src/http.ts',
    edits: [["kind === 'unknown-host'", 'false']],
    killedBy: {
      file: 'packages/console/test/admission.test.ts',
      title: 'other sites may link to the console, but cannot use it'
    }
  },
  {
    name: 'access: another site opens a socket of the console',
    breaks,
    file: 'packages/console/src/http.ts',
    edits: [[' && request.isSocket !== true', '']],
    killedBy: {
      file: 'packages/console/test/admission.test.ts',
      title: 'other sites may link to the console, but cannot use it'
    }
  },
  {
    name: 'access: a session accepts any password of its user',
    breaks,
    file: 'packages/operations/src/cluster/logins.ts',
    edits: [['JSON.stringify(credentials)', 'credentials.username']],
    killedBy: {
      file: 'packages/server/test/service-logins.test.ts',
      title: 'the users of the client listener log in, as well as those of the inter-broker listener'
    }
  },
  {
    name: 'access: a rejected password logs in',
    breaks,
    file: 'packages/operations/src/cluster/logins.ts',
    edits: [['if (refusal === undefined) {', 'if (true) {']],
    killedBy: {
      file: 'packages/server/test/service-logins.test.ts',
      title: 'the users of the client listener log in, as well as those of the inter-broker listener'
    }
  },
  {
    name: 'access: an old password keeps its session',
    breaks,
    file: 'packages/operations/src/cluster/logins.ts',
    edits: [['else await this.#closeSession(key)', '']],
    killedBy: {
      file: 'packages/server/test/service-logins.test.ts',
      title: 'the password of an open stream is checked again within half a minute'
    }
  },
  {
    name: 'access: the registry admits anonymous callers',
    breaks,
    file: 'packages/server/src/registry/authenticator.ts',
    edits: [['this.#needsName ? undefined', 'false ? undefined']],
    killedBy: {
      file: 'packages/server/test/registry.test.ts',
      title: 'a login, a needed name, ACLs or an audit log each guard a registry'
    }
  },
  {
    name: 'access: the registry accepts any password',
    breaks,
    file: 'packages/server/src/registry/authenticator.ts',
    edits: [['(await this.#passwords?.clientsFor({ username, password }, request)) && ', '']],
    killedBy: {
      file: 'packages/server/test/service-logins.test.ts',
      title: 'the users of the client listener log in, as well as those of the inter-broker listener'
    }
  },
  {
    name: 'access: the registry ignores ACLs',
    breaks,
    file: 'packages/server/src/registry/guard.ts',
    edits: [['this.#options.authorizer === undefined', 'true']],
    killedBy: {
      file: 'packages/server/test/registry.test.ts',
      title: 'a login, a needed name, ACLs or an audit log each guard a registry'
    }
  },
  {
    name: "access: the registry skips a route's permission",
    breaks,
    file: 'packages/registry-server/src/registry.ts',
    edits: [['await authorize(call)', '']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: web pages write to the registry',
    breaks,
    file: 'packages/registry-server/src/registry.ts',
    edits: [['!this.#origins.isListed(headers.origin)', 'false']],
    killedBy: {
      file: 'packages/registry-server/test/rest.slow.test.ts',
      title: 'the topic appears with the first write, and a web page cannot write'
    }
  },
  {
    name: 'access: a local registry serves any host name',
    breaks,
    file: 'packages/registry-server/src/registry.ts',
    edits: [["this.#origins.classify(request).kind === 'unknown-host'", 'false']],
    killedBy: {
      file: 'packages/registry-server/test/rest.slow.test.ts',
      title: 'the topic appears with the first write, and a web page cannot write'
    }
  },
  {
    name: 'access: a schema id reveals a hidden schema',
    breaks,
    file: 'packages/registry-server/src/routes.ts',
    edits: [['mayRead(rights, store.state, each)', 'true']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the registry lists hidden subjects',
    breaks,
    file: 'packages/registry-server/src/routes.ts',
    edits: [[' && mayDescribe(call.rights, subject)', '']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: a reference reveals a hidden schema',
    breaks,
    file: 'packages/registry-server/src/routes.ts',
    edits: [['requireVersionRight(call.rights, state, { subject: referenced, version, asked: referenced })', '']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the owner of a subject imports ids',
    breaks,
    file: 'packages/registry-server/src/routes.ts',
    edits: [["if (mode === 'IMPORT') requireRight(call.rights, 'ALTER_CONFIGS', '')", '']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'the permissions on a subject are those on its topic'
    }
  },
  {
    name: 'access: the HTTP service admits anonymous callers',
    breaks,
    file: 'packages/rest-server/src/callers.ts',
    edits: [['settings.takesAnonymous && ', '']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: any bearer token is an anonymous login',
    breaks,
    file: 'packages/rest-server/src/callers.ts',
    edits: [['this.#methods.length === 0', 'true']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: callers act as the user of the service',
    breaks,
    file: 'packages/rest-server/src/callers.ts',
    edits: [['given.username}`, client: login.client', 'given.username}`, client: this.#options.client']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a password has the permissions of its user, and a stream ends when they are revoked'
    }
  },
  {
    name: 'access: a token may be valid forever',
    breaks,
    file: 'packages/rest-server/src/tokens.ts',
    edits: [['token.expiresAtMs - nowMs > this.#lifetimeMsMax + CLOCK_SKEW_MS', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a token is refused for another key, audience or lifetime, and where no key can check it'
    }
  },
  {
    name: 'access: a misspelled limit of a grant is ignored',
    breaks,
    file: 'packages/rest-server/src/tokens.ts',
    edits: [['unknown !== undefined', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a token is refused for another key, audience or lifetime, and where no key can check it'
    }
  },
  {
    name: 'access: a grant covers every topic',
    breaks,
    file: 'packages/rest-server/src/api/grants.ts',
    edits: [['grant.topic === topic && ', '']],
    killedBy: {
      file: 'packages/rest-server/test/grants.test.ts',
      title: 'a grant covers only its topic and its isolation level'
    }
  },
  {
    name: 'access: a grant covers every verb',
    breaks,
    file: 'packages/rest-server/src/api/grants.ts',
    edits: [[' && grant.verbs.includes(verb)', '']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a grant for committed records reads aborted ones',
    breaks,
    file: 'packages/rest-server/src/api/grants.ts',
    edits: [['isolation === undefined', 'true']],
    killedBy: {
      file: 'packages/rest-server/test/grants.test.ts',
      title: 'a grant covers only its topic and its isolation level'
    }
  },
  {
    name: 'access: a key counts as a prefix',
    breaks,
    file: 'packages/rest-server/src/api/grants.ts',
    edits: [['key === undefined ? bytes.subarray', 'true ? bytes.subarray']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a token reads any key',
    breaks,
    file: 'packages/rest-server/src/api/read-query.ts',
    edits: [['!allowsKey(covering, Buffer.from(wanted))', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a token sends any key',
    breaks,
    file: 'packages/rest-server/src/api/send.ts',
    edits: [['!allowsKey(limits, Buffer.from(key))', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: a token for one key chooses its partition',
    breaks,
    file: 'packages/rest-server/src/api/send.ts',
    edits: [['partition !== undefined || timestamp !== undefined', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: "a signed token narrows the permissions of its key's principal, and nothing widens them"
    }
  },
  {
    name: 'access: the HTTP service serves other sites',
    breaks,
    file: 'packages/rest-server/src/cors.ts',
    edits: [["kind === 'own' || kind === 'extension'", 'true']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'only listed pages and its own may use the service, and a preflight needs no login'
    }
  },
  {
    name: 'access: an open HTTP service serves any host name',
    breaks,
    file: 'packages/rest-server/src/cors.ts',
    edits: [['settings.takesAnonymous ? isOwnName : undefined', 'undefined']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'only listed pages and its own may use the service, and a preflight needs no login'
    }
  },
  {
    name: 'access: Connect accepts any password',
    breaks,
    file: 'packages/server/src/connect/basic-auth.ts',
    edits: [['timingSafeEqual(login, given)', 'true']],
    killedBy: {
      file: 'packages/server/test/connect/rest-listeners.test.ts',
      title: 'a worker with passwords does not start without them, and admits only their users and other workers'
    }
  },
  {
    name: 'access: Connect admits callers without credentials',
    breaks,
    file: 'packages/server/src/connect/basic-auth.ts',
    edits: [['credentials === undefined) return false', 'credentials === undefined) return true']],
    killedBy: {
      file: 'packages/server/test/connect/rest-listeners.test.ts',
      title: 'a worker with passwords does not start without them, and admits only their users and other workers'
    }
  },
  {
    name: 'access: every request counts as one between workers',
    breaks,
    file: 'packages/server/src/connect/basic-auth.ts',
    edits: [['isBetweenWorkers(request)', 'true']],
    killedBy: {
      file: 'packages/server/test/connect/rest-listeners.test.ts',
      title: 'a worker with passwords does not start without them, and admits only their users and other workers'
    }
  },
  {
    name: "access: Connect's REST API skips the login",
    breaks,
    file: 'packages/server/src/connect/rest-server.ts',
    edits: [['this.#options.admits?.({ method, url }, headers.authorization) === false', 'false']],
    killedBy: {
      file: 'packages/server/test/connect/rest-listeners.test.ts',
      title: 'a worker with passwords does not start without them, and admits only their users and other workers'
    }
  },
  {
    name: "access: Connect accepts a worker's wrong signature",
    breaks,
    file: 'packages/connect/src/distributed/session.ts',
    edits: [['!timingSafeEqual(given, expected)', 'false']],
    killedBy: {
      file: 'packages/connect/test/distributed/session.test.ts',
      title: 'a signature holds only for its body, its key and an accepted algorithm'
    }
  },
  {
    name: 'access: a file connector leaves its allowed paths',
    breaks,
    file: 'packages/server/src/connect/file-access.ts',
    edits: [['real.startsWith(folder)', 'true']],
    killedBy: {
      file: 'packages/server/test/connect/connect-door.test.ts',
      title: 'the file connectors can be switched off, or confined to folders that no link leaves'
    }
  },
  {
    name: 'access: file connectors cannot be disabled',
    breaks,
    file: 'packages/server/src/connect/file-access.ts',
    edits: [["!workerFlag(worker, 'odradek.file.connectors.enable')", 'false']],
    killedBy: {
      file: 'packages/server/test/connect/connect-door.test.ts',
      title: 'the file connectors can be switched off, or confined to folders that no link leaves'
    }
  },
  {
    name: 'access: a remote console without a login bypasses ACLs',
    breaks,
    file: 'packages/server/src/console/node-console.ts',
    edits: [['hasAcls && !access.hasLogin && !isLocal', 'false']],
    killedBy: {
      file: 'packages/server/test/node-console.slow.test.ts',
      title: 'a console without a login is not opened to other machines when there are ACLs'
    }
  },
  {
    name: 'access: the registry accepts any token',
    breaks,
    file: 'packages/server/src/registry/authenticator.ts',
    edits: [[' && (await logins.clientsFor({ username, password: token }, request))', '']],
    killedBy: {
      file: 'packages/server/test/visits.slow.test.ts',
      title: 'a token that is refused, expired or malformed is not taken for an anonymous visit'
    }
  },
  {
    name: 'access: the registry accepts an expired token',
    breaks,
    file: 'packages/server/src/registry/authenticator.ts',
    edits: [[' || claims.exp * 1000 <= Date.now()', '']],
    killedBy: {
      file: 'packages/server/test/visits.slow.test.ts',
      title: 'a token that the cluster has accepted is cached only until it expires'
    }
  },
  {
    name: 'access: the registry keeps revoked ACLs',
    breaks,
    file: 'packages/server/src/registry/guard.ts',
    edits: [[' && performance.now() - this.#acls.atMs < ACLS_MS', '']],
    killedBy: {
      file: 'packages/server/test/registry-failures.test.ts',
      title: 'without current ACLs nobody is served, and the next request reads them again'
    }
  },
  {
    name: 'access: the registry lists hidden contexts',
    breaks,
    file: 'packages/registry-server/src/routes.ts',
    edits: [["if (rights('DESCRIBE')) return page", 'if (true) return page']],
    killedBy: {
      file: 'packages/registry-server/test/checks-and-rights.slow.test.ts',
      title: 'a context is listed only for users who may describe one of its subjects, or the cluster'
    }
  },
  {
    name: 'access: the HTTP service accepts an expired OAuth token',
    breaks,
    file: 'packages/rest-server/src/callers.ts',
    edits: [['expiresAtMs <= world.clock.now()', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a token that was accepted is refused as soon as it expires'
    }
  },
  {
    name: 'access: a cached token never expires',
    breaks,
    file: 'packages/rest-server/src/tokens.ts',
    edits: [[' && nowMs < known.expiresAtMs', '']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a token that was accepted is refused as soon as it expires'
    }
  },
  {
    name: 'access: a token opens the routes that ignore grants',
    breaks,
    file: 'packages/rest-server/src/service.ts',
    edits: [['api.checksGrants !== true', 'false']],
    killedBy: {
      file: 'packages/rest-server/test/rights.sim.ts',
      title: 'a signed token is refused on the routes of the REST proxy, which ignore its grants'
    }
  }
]
