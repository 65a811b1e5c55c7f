// Bugs that let a client log in to a broker without valid credentials.
import type { Mutant } from './mutant.ts'

const breaks = 'only valid credentials authenticate a client'

export const loginMutants: readonly Mutant[] = [
  {
    name: 'access: PLAIN accepts a wrong password',
    breaks,
    file: 'packages/security/src/sasl/plain-server.ts',
    edits: [['!matches.includes(true)', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: PLAIN accepts an unknown user with an empty password',
    breaks,
    file: 'packages/security/src/sasl/plain-server.ts',
    edits: [["password === ''", 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: PLAIN accepts a foreign authorization id',
    breaks,
    file: 'packages/security/src/sasl/plain-server.ts',
    edits: [['authorizationId !== user', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: SCRAM accepts a wrong proof',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [['!timingSafeEqual(shown, storedKey)', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'CVE-2024-56128, CVE-2017-12610: a wrong nonce, binding or authorization id is refused'
    }
  },
  {
    name: 'access: SCRAM accepts another nonce',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [['finalNonce !== nonce', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'SCRAM refuses a valid proof that was computed for another nonce'
    }
  },
  {
    name: 'access: SCRAM accepts another channel binding',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [["binding !== Buffer.from(header, 'utf8').toString('base64')", 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'refuses a valid proof when the header of the first message was changed on its way'
    }
  },
  {
    name: 'access: SCRAM allows a second guess',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [['this.#isOver || ', '']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'reproduces the example exchange of RFC 7677'
    }
  },
  {
    name: 'access: SCRAM accepts a foreign authorization id',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [['unescaped(authorizationId) !== userName', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'CVE-2024-56128, CVE-2017-12610: a wrong nonce, binding or authorization id is refused'
    }
  },
  {
    name: 'access: SCRAM accepts a weak credential',
    breaks,
    file: 'packages/security/src/sasl/scram-server.ts',
    edits: [['found.keys.iterations >= MIN_ITERATIONS', 'true']],
    killedBy: {
      file: 'packages/security/test/sasl/servers.test.ts',
      title: 'reads names with , and = in them, and accepts no credential with few iterations'
    }
  },
  {
    name: 'access: OAUTHBEARER accepts a foreign authorization id',
    breaks,
    file: 'packages/security/src/sasl/oauthbearer-server.ts',
    edits: [['authorizationId !== subject', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a refused token is known as refused before the client asks for the error'
    }
  },
  {
    name: 'access: OAUTHBEARER continues after a refusal',
    breaks,
    file: 'packages/security/src/sasl/oauthbearer-server.ts',
    edits: [['if (refusal !== undefined) throw refusal', '']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a refused token is known as refused before the client asks for the error'
    }
  },
  {
    name: 'access: a token needs no valid signature',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['!fitting.some(', 'false && !fitting.some(']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: an expired token is accepted',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [
      [
        "rules.clockSkewMs\n  if (typeof exp !== 'number' || exp * 1000 <= nowMs - skewMs)",
        "rules.clockSkewMs\n  if (typeof exp !== 'number')"
      ]
    ],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token is accepted before its time',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['nbf * 1000 > nowMs + skewMs', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token of any issuer is accepted',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['iss !== rules.issuer', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token for any audience is accepted',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['audiences.includes(wanted)', 'true']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: an audience passes if none is expected',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['rules.allowsUnverifiedAudience !== true', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a key verifies any algorithm',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['algorithm === alg', 'true']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: a critical header is ignored',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['crit !== undefined || ', '']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: an encryption key verifies tokens',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [["use !== 'sig' || ", '']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'weak keys and keys for other purposes verify nothing'
    }
  },
  {
    name: 'access: a short RSA key verifies tokens',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [['(key.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) < RSA_BITS_MIN', 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'weak keys and keys for other purposes verify nothing'
    }
  },
  {
    name: 'access: a signed token passes as an unsigned one',
    breaks,
    file: 'packages/security/src/sasl/json-web-token.ts',
    edits: [["decodeJsonPart(parts[0]).alg !== 'none' || parts[2] !== ''", 'false']],
    killedBy: {
      file: 'packages/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: unsigned tokens need no option',
    breaks,
    file: 'packages/broker/src/authentication/token-keys.ts',
    edits: [['.test(name)) ? options : undefined', '.test(name)) ? options : {}']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title:
        'OAUTHBEARER accepts unsigned tokens only if the login module names them and no setting asks for signatures'
    }
  },
  {
    name: 'access: a mapping rule applies to a part of a name',
    breaks,
    file: 'packages/security/src/principal-mapping.ts',
    edits: [['if (!whole.test(name)) return undefined', '']],
    killedBy: {
      file: 'packages/security/test/principal-mapping.test.ts',
      title: 'the first rule that matches the whole name gives the principal'
    }
  },
  {
    name: 'access: a SASL listener admits anonymous clients',
    breaks,
    file: 'packages/broker/src/authentication/authentication.ts',
    edits: [["if (securityProtocol.startsWith('SASL')) return undefined", '']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title: 'accepts the right password, and treats a wrong password and an unknown user alike'
    }
  },
  {
    name: 'access: a required certificate may be missing',
    breaks,
    file: 'packages/world/src/node/tls/tls-server.ts',
    edits: [["clientAuth === 'required'", 'false']],
    killedBy: {
      file: 'packages/broker/test/authentication/tls.slow.test.ts',
      title: 'with required certificates accepts only those of its authority'
    }
  },
  {
    name: 'access: a certificate of any authority is accepted',
    breaks,
    file: 'packages/world/src/node/tls/tls-server.ts',
    edits: [['secured.authorized ?', 'true ?']],
    killedBy: {
      file: 'packages/broker/test/authentication/tls.slow.test.ts',
      title: 'with required certificates accepts only those of its authority'
    }
  },
  {
    name: 'access: a client trusts any server',
    breaks,
    file: 'packages/world/src/node/tls/tls.ts',
    edits: [['rejectUnauthorized ?? true', 'false']],
    killedBy: {
      file: 'packages/broker/test/authentication/tls.slow.test.ts',
      title: 'serves clients that trust its authority, encrypted, and is refused by those that do not'
    }
  },
  {
    name: 'access: any request is served before the login',
    breaks,
    file: 'packages/broker/src/node/dispatcher.ts',
    edits: [['session?.expects(apiKey) === true', 'true']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title:
        'closes the connection on a request before authentication, and lists the enabled mechanisms for an unknown one'
    }
  },
  {
    name: 'access: a session never expires',
    breaks,
    file: 'packages/broker/src/node/dispatcher.ts',
    edits: [['connection.identity.sessionEndMs > this.#world.clock.monotonicMs()', 'true']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title: 'a session ends unless its client authenticates again'
    }
  },
  {
    name: 'access: reauthentication changes the user',
    breaks,
    file: 'packages/broker/src/authentication/sasl-session.ts',
    edits: [['before.name !== principalName(principal)', 'false']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title: 'takes one re-authentication a second, the first one at once, and only as the same principal'
    }
  },
  {
    name: 'access: reauthentication changes the mechanism',
    breaks,
    file: 'packages/broker/src/authentication/sasl-session.ts',
    edits: [['mechanism !== this.#mechanism', 'false']],
    killedBy: {
      file: 'packages/broker/test/authentication/login-rules.test.ts',
      title: 'a client reauthenticates only with its first mechanism'
    }
  },
  {
    name: 'access: a session outlives its token',
    breaks,
    file: 'packages/broker/src/authentication/sasl-session.ts',
    edits: [['expiresAtMs === undefined ? undefined', 'true ? undefined']],
    killedBy: {
      file: 'packages/broker/test/authentication/authentication.test.ts',
      title: 'OAUTHBEARER accepts tokens that a known key signed for this broker, and ends the session when they expire'
    }
  },
  {
    name: 'access: an anonymous client gets a delegation token',
    breaks,
    file: 'packages/broker/src/authentication/delegation-tokens.ts',
    edits: [["identity.proof === 'none' || ", '']],
    killedBy: {
      file: 'packages/broker/test/authentication/login-rules.test.ts',
      title: 'an anonymous client may not use the requests for delegation tokens'
    }
  },
  {
    name: 'access: a delegation token creates another',
    breaks,
    file: 'packages/broker/src/authentication/delegation-tokens.ts',
    edits: [[' || identity.isByToken', '']],
    killedBy: {
      file: 'packages/broker/test/authentication/delegation-tokens.test.ts',
      title: ', a token logs its owner in until it expires'
    }
  },
  {
    name: 'access: an expired delegation token logs in',
    breaks,
    file: 'packages/broker/src/authentication/delegation-tokens.ts',
    edits: [[' || isExpired(token, wallClockMs)', '']],
    killedBy: {
      file: 'packages/broker/test/authentication/login-rules.test.ts',
      title: 'a delegation token that has expired but is still stored has no login'
    }
  },
  {
    name: 'access: a certificate without a principal keeps its connection',
    breaks,
    file: 'packages/transport/src/socket-server.ts',
    edits: [["identity === 'unknown'", 'false']],
    killedBy: {
      file: 'packages/transport/test/socket-server.test.ts',
      title: 'closes a connection whose certificate maps to no principal'
    }
  },
  {
    name: 'access: a client ignores the host name',
    breaks,
    file: 'packages/world/src/node/tls/tls.ts',
    edits: [['checksHostName ? tls.checkServerIdentity', 'false ? tls.checkServerIdentity']],
    killedBy: {
      file: 'packages/world/test/node/tls.test.ts',
      title: 'refuses untrusted authorities, and wrong host names unless the check is disabled'
    }
  }
]
