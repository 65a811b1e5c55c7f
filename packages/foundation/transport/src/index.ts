export {
  authenticationFailed,
  type JaasEntry,
  type OAuthToken,
  oauthBearerMechanism,
  parseJaasConfig,
  parseJaasSection,
  plainMechanism,
  type SaslExchange,
  type SaslMechanism,
  type ScramMechanismName,
  scramMechanism,
  type TokenSource
} from '@odradek/security'
export { BrokerApiVersions, HandshakeHistory, type VersionRange } from './api-versions.ts'
export {
  ClientConnection,
  type ClientConnectionOptions,
  type ConnectionObserver,
  type SendOptions
} from './client-connection.ts'
export type { ClientSecurity, CustomSaslMechanism, SaslConversation } from './client-security.ts'
export { type ConnectionLimits, ConnectionQuotas, type ListenerLimits } from './connection-quotas.ts'
export { FetchSession, type SessionPartition, type SessionRequest } from './fetch-session.ts'
export { FrameReader } from './frame-reader.ts'
export { MemoryBudget } from './memory-budget.ts'
export { encodeTokenRequest, type GrantedToken, parseTokenResponse } from './oauth-token.ts'
export { PeerConnection, type PeerConnectionOptions } from './peer-connection.ts'
export { printable, RateLimitedLog } from './rate-limited-log.ts'
export type { ReleasableResponse, TimeRecorder } from './response-writer.ts'
export { CachedToken, tokenInTime } from './sasl/cached-token.ts'
export { gssapiMechanism, kerberosKey, kerberosModules, NO_SECURITY_LAYER, requireKerberos } from './sasl/gssapi.ts'
export { unsecuredJwt } from './sasl/jwt.ts'
export { readTlsSettings, tokenFetcher } from './sasl/token-fetchers.ts'
export {
  type FrameHandler,
  type FrameResult,
  type ReleaseFrame,
  ServerConnection
} from './server-connection.ts'
export { SocketServer, type SocketServerOptions } from './socket-server.ts'
export { checkListenerTls, loadTls, type TlsSettings, tlsLoader } from './tls/load-tls.ts'
