// Only the application knows who is logged in, so each request calls the token function, unless `cacheToken` is set.
// A call belongs to the user of its first token. It fails instead of retrying or reconnecting as another user,
// except that a read continues if the new token has identical grants, and therefore selects the same records.
import { KafkaHttpError } from './error.ts'
import { fromBase64, toBase64, toBytes } from './records.ts'
import { untilAborted } from './waiting.ts'

export interface CredentialOptions {
  /**
   * A signed token or an OAuth token. A function is called before every request and reconnection. It returns null if
   * nobody is logged in, and throws for a temporary failure.
   */
  readonly token?: string | (() => string | null | Promise<string | null>) | undefined
  /** Reuses the function's token until the service rejects it or you call `logout()`. Default false. */
  readonly cacheToken?: boolean | undefined
  /** A user of the cluster. */
  readonly username?: string | undefined
  readonly password?: string | undefined
}

/** The login of one send, read or follow. */
export interface CallLogin {
  /** Returns the Authorization header for the call's next request. */
  authorize(signal: AbortSignal | undefined): Promise<string | undefined>
  /** Removes the token of the call's last request from the cache. */
  discardToken(): void
  /** Calls back when a newer call finds another user, or nobody, logged in. Returns a function that unsubscribes. */
  onOutdated(callback: () => void): () => void
}

type Verb = 'read' | 'send'
/** Null means that nobody is logged in. Only a token signed by the application has grants. */
type User = { readonly subject: string; readonly grants?: string | undefined } | null

const canContinue = (verb: Verb, owner: User, next: User): boolean =>
  next?.subject === owner?.subject || (verb === 'read' && next?.grants !== undefined && next.grants === owner?.grants)

export class Credentials {
  readonly canRenew: boolean
  readonly #options: CredentialOptions
  readonly #listeners = new Set<(current: User, callNumber: number) => void>()
  #calls = 0
  #cached: Promise<string | null> | undefined

  constructor(options: CredentialOptions) {
    const { token, username, password } = options
    if ((username === undefined) !== (password === undefined) || (username !== undefined && token !== undefined))
      throw new TypeError('Give either a token, or username and password')
    if (typeof (options.cacheToken ?? false) !== 'boolean') throw new TypeError('cacheToken must be true or false')
    this.#options = options
    this.canRenew = typeof token === 'function'
  }

  logout(): void {
    this.#cached = undefined
    for (const notify of this.#listeners) notify(null, this.#calls)
  }

  forCall(verb: Verb): CallLogin {
    const callNumber = this.#calls++
    let owner: User | undefined
    let onChange = (): void => {}
    /** What the newest other call has found since this one last asked for a token. */
    let reported: User | undefined
    const checkOwner = (): void => {
      if (owner !== undefined && reported !== undefined && !canContinue(verb, owner, reported)) onChange()
    }
    const listener = (current: User, reporter: number): void => {
      // Reports only travel to older calls, so two followers cannot keep interrupting each other.
      if (reporter <= callNumber) return
      reported = current
      checkOwner()
    }
    let resolving: Promise<string | null> | undefined
    const discardToken = (): void => {
      if (this.#cached === resolving) this.#cached = undefined
    }

    return {
      discardToken,
      authorize: async (signal) => {
        const { token: source, username, password } = this.#options
        if (username !== undefined) return `Basic ${toBase64(toBytes(`${username}:${password}`))}`
        if (source === undefined) return undefined

        reported = undefined
        resolving = this.#cached ?? resolveToken(source)
        if (this.#options.cacheToken) this.#cached = resolving
        let token: string | null = null
        try {
          token = await untilAborted(resolving, signal)
        } finally {
          // Later calls must not inherit a failure, a logout, or a token function that hangs.
          if (token === null) discardToken()
        }
        const user = token === null ? null : identifyUser(token)
        for (const notify of this.#listeners) notify(user, callNumber)
        if (user === null) throw unauthorized('LOGGED_OUT', 'Nobody is logged in: the token function returned null')
        if (owner !== undefined && !canContinue(verb, owner, user))
          throw unauthorized('LOGIN_CHANGED', 'Another user has logged in since this call started')
        // The subject stays the first one, so that a later user cannot switch the call to their own records.
        if (owner === undefined || owner?.subject === user.subject) owner = user
        // The login may have changed while this token was in transit.
        checkOwner()
        return `Bearer ${token}`
      },
      onOutdated: (callback) => {
        onChange = callback
        this.#listeners.add(listener)
        return () => this.#listeners.delete(listener)
      }
    }
  }
}

async function resolveToken(source: NonNullable<CredentialOptions['token']>): Promise<string | null> {
  let token: unknown
  try {
    token = await (typeof source === 'function' ? source() : source)
  } catch (cause) {
    throw new KafkaHttpError({ status: 0, code: 'NO_TOKEN', message: `The token function failed: ${cause}` }, cause)
  }

  if (token === null) return null
  if (typeof token === 'string' && /^\S+$/.test(token.trim())) return token.trim()
  throw unauthorized('TOKEN_INVALID', 'The token must be a string without whitespace')
}

/** Reads the claims of a JSON Web Token. Opaque tokens, which only a gateway can check, all count as one user. */
function identifyUser(token: string): User {
  try {
    const claims = fromBase64(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'))
    const { iss, sub, aud, allow } = JSON.parse(new TextDecoder().decode(claims))
    const subject = JSON.stringify({ iss, sub })
    const hasGrants = [aud].flat().includes('odradek-http') && Array.isArray(allow)
    return { subject, grants: hasGrants ? JSON.stringify({ iss, allow }) : undefined }
  } catch {
    return { subject: '' }
  }
}

const unauthorized = (code: string, message: string): KafkaHttpError =>
  new KafkaHttpError({ status: 401, code, message })
