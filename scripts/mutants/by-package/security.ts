// Mutants of packages/foundation/security.
import type { Mutant } from '../mutant.ts'

export const securityMutants: readonly Mutant[] = [
  {
    name: 'access: an ACL applies to every host',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/acls.ts',
    edits: [['!coversHost(entry.host, host)', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: "entries are for one host or all hosts, with addresses in Java's format"
    }
  },
  {
    name: 'access: every operation implies Describe',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/acls.ts',
    edits: [['impliesDescribe.has(entry.operation)', 'true']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'an entry allows its operation, the description that this implies, and nothing else'
    }
  },
  {
    name: 'access: AlterConfigs implies every operation',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/acls.ts',
    edits: [['operation === AclOperation.DESCRIBE_CONFIGS && entry', 'entry']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'an entry allows its operation, the description that this implies, and nothing else'
    }
  },
  {
    name: 'access: an ACL applies to every user',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/acls.ts',
    edits: [['entries.get(subject.name) ?? []', 'entries.values().flatMap((each) => each)']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'an entry applies to its principal, and one for User:* to every user'
    }
  },
  {
    name: 'restricted: only the first name of a role is checked for *',
    breaks: 'a role refuses a name that its ACLs cannot match',
    file: 'packages/foundation/security/src/grants.ts',
    edits: [['names.includes(WILDCARD)', 'names[0] === WILDCARD']],
    killedBy: {
      file: 'packages/foundation/security/test/grants.test.ts',
      title: 'a grant is refused if a name is missing'
    }
  },
  {
    name: 'restricted: the role of a backup can change broker settings',
    breaks: 'a role cannot administer the cluster',
    file: 'packages/foundation/security/src/roles.ts',
    edits: [["cluster(['DESCRIBE', 'DESCRIBE_CONFIGS'])", "cluster(['DESCRIBE', 'ALTER_CONFIGS'])"]],
    killedBy: {
      file: 'packages/foundation/security/test/grants.test.ts',
      title: 'only mirror-acls can change the cluster'
    }
  },
  {
    name: 'roles: a prefix widens the fixed names of a role',
    breaks: 'a role grants only its table',
    file: 'packages/foundation/security/src/grants.ts',
    edits: [["template.includes('{') && ", '']],
    killedBy: { file: 'packages/foundation/security/test/grants.test.ts', title: 'a prefix applies to the given names' }
  },
  {
    name: 'access: a mapping rule applies to a part of a name',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/principal-mapping.ts',
    edits: [['if (!whole.test(name)) return undefined', '']],
    killedBy: {
      file: 'packages/foundation/security/test/principal-mapping.test.ts',
      title: 'the first rule that matches the whole name gives the principal'
    }
  },
  {
    name: 'access: a token needs no valid signature',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [
      ['    return undefined\n', "    return JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString())\n"]
    ],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: an expired token is accepted',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [['Math.max(0, rules.clockSkewMs) / 1000', '1e9']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token is accepted before its time',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [
      [
        'if (claim !== undefined)',
        "if (claim === 'nbf') return (error as { payload: Claims }).payload\n    if (claim !== undefined)"
      ]
    ],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token of any issuer is accepted',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [['rules.issuer ?? undefined', 'undefined']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a token for any audience is accepted',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [['[...rules.audiences]', 'undefined']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: an audience passes if none is expected',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/json-web-token.ts',
    edits: [['rules.allowsUnverifiedAudience !== true', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the expected issuer and audience, a subject, and a valid time'
    }
  },
  {
    name: 'access: a key verifies any algorithm',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [['algorithm === alg', 'true']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: a critical header is ignored',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/token-verifier.ts',
    edits: [['crit !== undefined || ', '']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: an encryption key verifies tokens',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/json-web-token.ts',
    edits: [["use !== 'sig' || ", '']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'weak keys and keys for other purposes verify nothing'
    }
  },
  {
    name: 'access: a short RSA key verifies tokens',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/json-web-token.ts',
    edits: [['(asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN) >= RSA_BITS_MIN', 'true']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'weak keys and keys for other purposes verify nothing'
    }
  },
  {
    name: 'access: a signed token passes as an unsigned one',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/json-web-token.ts',
    edits: [["readHeader(token).alg !== 'none' || parts[2] !== ''", 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a token needs the signature of its key, or of any key if it names none'
    }
  },
  {
    name: 'access: OAUTHBEARER accepts a foreign authorization id',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/oauthbearer-server.ts',
    edits: [['authorizationId !== subject', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a refused token is known as refused before the client asks for the error'
    }
  },
  {
    name: 'access: OAUTHBEARER continues after a refusal',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/oauthbearer-server.ts',
    edits: [['if (refusal !== undefined) throw refusal', '']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/json-web-token.test.ts',
      title: 'a refused token is known as refused before the client asks for the error'
    }
  },
  {
    name: 'access: PLAIN accepts a wrong password',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/plain-server.ts',
    edits: [['!matches.includes(true)', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: PLAIN accepts an unknown user with an empty password',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/plain-server.ts',
    edits: [["password === ''", 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: PLAIN accepts a foreign authorization id',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/plain-server.ts',
    edits: [['authorizationId !== user', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'CVE-2021-38153: treats a wrong password and an unknown user alike, and logs nothing of either'
    }
  },
  {
    name: 'access: SCRAM accepts a wrong proof',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [['!timingSafeEqual(shown, storedKey)', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'CVE-2024-56128, CVE-2017-12610: a wrong nonce, binding or authorization id is refused'
    }
  },
  {
    name: 'access: SCRAM accepts another nonce',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [['finalNonce !== nonce', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'SCRAM refuses a valid proof that was computed for another nonce'
    }
  },
  {
    name: 'access: SCRAM accepts another channel binding',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [["binding !== Buffer.from(header, 'utf8').toString('base64')", 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'refuses a valid proof when the header of the first message was changed on its way'
    }
  },
  {
    name: 'access: SCRAM allows a second guess',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [['this.#isOver || ', '']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'reproduces the example exchange of RFC 7677'
    }
  },
  {
    name: 'access: SCRAM accepts a foreign authorization id',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [['unescaped(authorizationId) !== userName', 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'CVE-2024-56128, CVE-2017-12610: a wrong nonce, binding or authorization id is refused'
    }
  },
  {
    name: 'access: SCRAM accepts a weak credential',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/security/src/sasl/scram-server.ts',
    edits: [['found.keys.iterations >= MIN_ITERATIONS', 'true']],
    killedBy: {
      file: 'packages/foundation/security/test/sasl/servers.test.ts',
      title: 'reads names with , and = in them, and accepts no credential with few iterations'
    }
  },
  {
    name: 'access: every user is a super user',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['if (this.#settings.superUsers.has(client.name)) return SUPER_USER', 'return SUPER_USER']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'a deny entry takes precedence over any allow entry, but not over super users'
    }
  },
  {
    name: 'access: a resource without ACLs is open',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['this.#settings.allowsWithoutAcl ? ALLOWED : DENIED', 'ALLOWED']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'allow.everyone.if.no.acl.found opens resources without entries, and no others'
    }
  },
  {
    name: 'access: a DENY is ignored',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['return { isAllowed: false, rule: entry }', 'continue']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'a deny entry takes precedence over any allow entry, but not over super users'
    }
  },
  {
    name: "access: other users' ACLs leave a resource open",
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['allowing === undefined ? DENIED', 'allowing === undefined ? ALLOWED']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'allow.everyone.if.no.acl.found opens resources without entries, and no others'
    }
  },
  {
    name: 'access: a revoked permission stays cached',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['this.#acls.set(id, entry)\n    this.#dropCaches()', 'this.#acls.set(id, entry)']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: hosts share cached decisions',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['{host} ', '{0} ']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: operations share cached decisions',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['(resourceType << 8) | operation', 'resourceType']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'a cached permission holds for one principal and address, until its entry is removed'
    }
  },
  {
    name: 'access: a denied resource counts as some resource',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [[' && !isDenied(entry)', '']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'permission to write to any topic exists unless every allowed topic is denied as well'
    }
  },
  {
    name: 'access: a subnet contains every address',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/foundation/security/src/subnet.ts',
    edits: [['bits.startsWith(prefix)', 'true']],
    killedBy: {
      file: 'packages/foundation/security/test/standard-authorizer.test.ts',
      title: 'an entry with a subnet applies to the addresses in it, even when it denies'
    }
  },
  {
    name: 'groups: unknown groups are none',
    breaks: "a group's DENY holds on every path",
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [["groups === 'unknown' && this.#hasGroupsClaim", 'false']],
    killedBy: {
      file: 'packages/foundation/security/test/groups.test.ts',
      title: 'decisions follow the model while ACLs change and one user logs in with different groups'
    }
  },
  {
    name: 'groups: a delegation token escapes a DENY',
    breaks: "a group's DENY holds on every path",
    file: 'packages/foundation/security/src/acls.ts',
    edits: [['subject.gainsFromGroups || isGroupDenial(entry)', 'subject.gainsFromGroups']],
    killedBy: {
      file: 'packages/foundation/security/test/groups.test.ts',
      title: 'decisions follow the model while ACLs change and one user logs in with different groups'
    }
  },
  {
    name: 'groups: a delegation token gets an ALLOW',
    breaks: 'a delegation token gets no ALLOW from a group',
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['gainsFromGroups: !isByToken', 'gainsFromGroups: true']],
    killedBy: {
      file: 'packages/foundation/security/test/groups.test.ts',
      title: 'decisions follow the model while ACLs change and one user logs in with different groups'
    }
  },
  {
    name: 'groups: the tokens of a user share their decisions',
    breaks: "a group's DENY holds on every path",
    file: 'packages/foundation/security/src/standard-authorizer.ts',
    edits: [['JSON.stringify([isByToken, groups])', 'JSON.stringify([isByToken])']],
    killedBy: {
      file: 'packages/foundation/security/test/groups.test.ts',
      title: 'decisions follow the model while ACLs change and one user logs in with different groups'
    }
  },
  {
    name: 'groups: an omitted claim is an empty one',
    breaks: "a group's DENY holds on every path",
    file: 'packages/foundation/security/src/groups.ts',
    edits: [["if (isOmitted(claims, claimName)) return 'unknown'", '']],
    killedBy: {
      file: 'packages/foundation/security/test/groups.test.ts',
      title: 'a claim is a list or one name, may be nested, and may be omitted'
    }
  }
]
