export { decryptedKey, type KeyStore, readKeyStore, storeInvalid, toPem } from '@odradek/base/key-stores'
export { type AclEntry, type AclFilter, AclIndex, aclMatches, CLUSTER_NAME, isGroupDenial, WILDCARD } from './acls.ts'
export { addressBytes, javaAddress } from './address.ts'
export { type AuditedGroups, auditedGroups } from './audited-groups.ts'
export { distinguishedName } from './distinguished-name.ts'
export {
  type AclFields,
  allowsPattern,
  expandGrant,
  formatPlaceholder,
  type Grant,
  listGrantAcls,
  listRetiredAcls,
  listRisks,
  listRoleParameters,
  PREFIX_PARAMETER_NAMES,
  ROLE_NAMES,
  ROLE_PARAMETER_NAMES,
  type RoleAcl,
  roleAclKey,
  toFlag
} from './grants.ts'
export { GROUP_CLAIM_FEATURE, GROUP_PREFIX, type Groups, isGroupPrincipal, readGroups } from './groups.ts'
export { findHeldGrants, findOverlaps, formatGrant, type Overlap } from './held-grants.ts'
export {
  ANONYMOUS,
  anonymous,
  Identity,
  type IdentityOptions,
  type Principal,
  type Proof,
  parsePrincipal,
  principalName
} from './identity.ts'
export { kerberosNamer } from './kerberos-names.ts'
export { principalMapper } from './principal-mapping.ts'
export { ROLE_PARAMETERS, ROLES, type Role, type RoleName, type RoleParameter, type RolePermission } from './roles.ts'
export { type JaasEntry, parseJaasConfig, parseJaasSection } from './sasl/jaas.ts'
export {
  type CheckedToken,
  canVerifyTokens,
  checkUnsecuredToken,
  readKeySet,
  SUPPORTED_TOKEN_KEYS,
  type TokenRules,
  type VerificationKey
} from './sasl/json-web-token.ts'
export { authenticationFailed, type SaslExchange, type SaslMechanism } from './sasl/mechanism.ts'
export { type OAuthToken, oauthBearerMechanism, type TokenSource } from './sasl/oauthbearer.ts'
export { oauthBearerServer } from './sasl/oauthbearer-server.ts'
export { plainMechanism } from './sasl/plain.ts'
export { PLAIN_USER_QUERY, type PlainUsers, plainServer, plainUsers } from './sasl/plain-server.ts'
export { type ScramMechanismName, scramMechanism } from './sasl/scram.ts'
export { type ScramKeys, ScramServer, type ScramServerOptions, type ScramUser } from './sasl/scram-server.ts'
export type { SaslProof, SaslServer } from './sasl/server.ts'
export {
  type AuthorizerSettings,
  authorizerSettings,
  type Decision,
  StandardAuthorizer
} from './standard-authorizer.ts'
export { type CertificateExpiry, chainExpiries } from './stores/certificate-expiry.ts'
export {
  type CertificateOptions,
  type MadeCertificate,
  makeCertificate,
  readCommonName
} from './stores/certificate-maker.ts'
export { parseSubnet } from './subnet.ts'
