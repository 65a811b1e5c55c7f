// The functions of MIT Kerberos that a login needs, through koffi. Those that may wait for a KDC run on libuv's
// threads.
import { errorText } from '@odradek/base'
import { requireKoffi } from '../native/koffi.ts'

/** A pointer to an object of the library. */
export type Handle = unknown
export type Out = [Handle]
type Store = Readonly<Record<string, string | undefined>>
type NativeFunction = ((...values: unknown[]) => unknown) & { async(...values: unknown[]): void }

interface Native {
  func(declaration: string): NativeFunction
  symbol(name: string): Handle
}

interface Koffi {
  config(settings: object): void
  load(path: string): Native
  struct(name: string, members: Record<string, string>): void
  decode(pointer: Handle, type: string, length?: number): unknown
}

const FILES =
  process.platform === 'darwin'
    ? ['/opt/homebrew/opt/krb5', '/usr/local/opt/krb5', '/opt/local'].map((at) => `${at}/lib/libgssapi_krb5.dylib`)
    : ['libgssapi_krb5.so.2']

const OUT = '_Out_ void **'
/** The parameters after the minor status. */
const GSS = {
  accept_sec_context: `_Inout_ void **, void *, bytes *, void *, ${OUT}, void *, _Out_ bytes *, void *, void *, void *`,
  acquire_cred_from: `void *, uint32, void *, int, store *, ${OUT}, void *, _Out_ uint32 *`,
  delete_sec_context: 'void **, void *',
  display_name: 'void *, _Out_ bytes *, void *',
  display_status: 'uint32, int, void *, uint32 *, _Out_ bytes *',
  import_name: `bytes *, void *, ${OUT}`,
  init_sec_context:
    'void *, _Inout_ void **, void *, void *, uint32, uint32, void *, void *, void *, _Out_ bytes *, void *, void *',
  release_buffer: 'bytes *',
  release_cred: 'void **',
  release_name: 'void **',
  unwrap: 'void *, bytes *, _Out_ bytes *, void *, void *',
  wrap: 'void *, int, uint32, bytes *, void *, _Out_ bytes *'
}
/** The parameters after the context. */
const KRB5 = {
  cc_close: ', void *',
  cc_default: `, ${OUT}`,
  cc_destroy: ', void *',
  cc_get_principal: `, void *, ${OUT}`,
  cc_initialize: ', void *, void *',
  cc_move: ', void *, void *',
  cc_new_unique: `, str, str, ${OUT}`,
  cc_resolve: `, str, ${OUT}`,
  cc_store_cred: ', void *, void *',
  free_context: '',
  free_cred_contents: ', void *',
  free_default_realm: ', void *',
  free_error_message: ', void *',
  free_host_realm: ', void *',
  free_principal: ', void *',
  get_default_realm: `, ${OUT}`,
  get_host_realm: `, str, ${OUT}`,
  get_init_creds_keytab: ', void *, void *, void *, int, str, void *',
  get_renewed_creds: ', void *, void *, void *, str',
  kt_close: ', void *',
  kt_default: `, ${OUT}`,
  kt_resolve: `, str, ${OUT}`,
  parse_name: `, str, ${OUT}`
}
const GSS_S_FAILURE = 13 << 16
const USAGE = { initiate: 1, accept: 2 }
/** KRB5_KDC_UNREACH, KRB5_REALM_CANT_RESOLVE and KRB5KDC_ERR_SVC_UNAVAILABLE. */
const KDC_UNAVAILABLE = [-1765328228, -1765328164, -1765328355]

export class KerberosError extends Error {
  readonly retriable: boolean

  constructor(message: string, retriable = false) {
    super(message)
    this.retriable = retriable
  }

  /** Prefixes the library's error message with the operation that was attempted. */
  static about(attempt: string, error: unknown): KerberosError {
    return new KerberosError(`${attempt}: ${errorText(error)}`, error instanceof KerberosError && error.retriable)
  }
}

/** A gss_buffer_desc. */
export const descriptor = (value: Buffer | null = null) => ({ length: value?.length ?? 0, value: value as Handle })

/** Frees objects of the library in reverse order. */
export class Scope extends DisposableStack {
  /** Returns an out parameter for a pointer. The pointer is released with the scope if a call has set it. */
  out(release: (handle: Handle) => void): Out {
    return this.adopt<Out>([null], ([handle]) => handle && release(handle))
  }
}

/** The krb5 functions, bound to a separate krb5 context because threads must not share one. */
export interface Krb5 {
  call(name: keyof typeof KRB5, ...values: unknown[]): void
  callOnThread(name: keyof typeof KRB5, ...values: unknown[]): Promise<void>
  out(release: keyof typeof KRB5): Out
}

export class Library {
  readonly #koffi = loadKoffi()
  readonly #native = loadNative(this.#koffi)
  readonly #functions = new Map<string, NativeFunction>()
  /** Only Kerberos itself, so that a token cannot choose SPNEGO or NTLM. */
  readonly #mechanisms = this.#koffi.decode(this.#native.symbol('gss_mech_set_krb5'), 'void *')

  gss(name: keyof typeof GSS, ...values: unknown[]): void {
    const minor = [0]
    this.#check(this.#gssFunction(name)(minor, ...values) as number, minor)
  }

  async gssOnThread(name: keyof typeof GSS, ...values: unknown[]): Promise<void> {
    const minor = [0]
    this.#check(await onThread(this.#gssFunction(name), [minor, ...values]), minor)
  }

  krb5(scope: Scope): Krb5 {
    const find = (name: keyof typeof KRB5) => this.#function(`int krb5_${name}(void *${KRB5[name]})`)
    const context = scope.out(find('free_context'))
    const check = (code: unknown): void => {
      if (code === 0) return
      const pointer = this.#function('void *krb5_get_error_message(void *, int)')(context[0], code)
      const message = this.#koffi.decode(pointer, 'char', -1) as string
      find('free_error_message')(context[0], pointer)
      throw new KerberosError(message, KDC_UNAVAILABLE.includes(code as number))
    }
    check(this.#function(`int krb5_init_context(${OUT})`)(context))
    return {
      call: (name, ...values) => check(find(name)(context[0], ...values)),
      callOnThread: async (name, ...values) => check(await onThread(find(name), [context[0], ...values])),
      out: (release) => scope.out((handle) => find(release)(context[0], handle))
    }
  }

  /** Copies and frees what a call has put into a descriptor. */
  take(output: ReturnType<typeof descriptor>): Buffer {
    if (!output.value) return Buffer.alloc(0)
    const bytes = Buffer.from(this.#koffi.decode(output.value, 'uint8', output.length) as Uint8Array)
    this.gss('release_buffer', output)
    return bytes
  }

  name(scope: Scope, principal?: string): Out {
    const name = scope.out((handle) => this.gss('release_name', [handle]))
    if (principal !== undefined) this.gss('import_name', descriptor(Buffer.from(principal)), null, name)
    return name
  }

  /** Reads a keytab or a ticket cache, and never contacts the KDC. */
  credential(scope: Scope, usage: keyof typeof USAGE, principal: string | undefined, store: Store) {
    const elements = Object.entries(store).flatMap(([key, value]) => (value ? { key, value } : []))
    const from = elements.length === 0 ? null : { count: elements.length, elements }
    const [name] = this.name(scope, principal)
    const credential = scope.out((handle) => this.gss('release_cred', [handle]))
    const seconds = [0]
    this.gss('acquire_cred_from', name, 0, this.#mechanisms, USAGE[usage], from, credential, null, seconds)
    return { handle: credential[0], lifeMs: seconds[0] * 1000 }
  }

  /** Empty when krb5.conf has none. */
  defaultRealm(): string {
    using scope = new Scope()
    const krb5 = this.krb5(scope)
    const realm = krb5.out('free_default_realm')
    try {
      krb5.call('get_default_realm', realm)
      return this.#koffi.decode(realm[0], 'char', -1) as string
    } catch {
      return ''
    }
  }

  /** Returns the host's realm from the `domain_realm` section, or else the default realm. */
  hostRealm(host: string): string {
    using scope = new Scope()
    const krb5 = this.krb5(scope)
    const realms = krb5.out('free_host_realm')
    krb5.call('get_host_realm', host, realms)
    return (this.#koffi.decode(realms[0], 'str') as string) || this.defaultRealm()
  }

  #function(declaration: string): NativeFunction {
    return this.#functions.getOrInsertComputed(declaration, () => this.#native.func(declaration))
  }

  #gssFunction(name: keyof typeof GSS): NativeFunction {
    return this.#function(`uint32 gss_${name}(_Out_ uint32 *, ${GSS[name]})`)
  }

  /** A Kerberos exchange has a single step, so "continue needed" is also a failure. */
  #check(major: number, [minor]: number[]): void {
    if (major === 0) return
    const text = (status: number, type: number): string => {
      const output = descriptor()
      this.#gssFunction('display_status')([0], status, type, null, [0], output)
      return this.take(output).toString()
    }
    // Foreign text: GSSAPI's placeholders for a status without details.
    const detail = minor === 0 ? '' : text(minor, 2).replace(/^(Success|Unknown error.*|No error.*)$/, '')
    const message = detail || (major === GSS_S_FAILURE ? 'The token is invalid' : text(major, 1))
    throw new KerberosError(message, KDC_UNAVAILABLE.includes(minor | 0))
  }
}

function onThread(call: NativeFunction, values: readonly unknown[]): Promise<number> {
  return new Promise((resolve, reject) =>
    call.async(...values, (error: Error | null, status: number) => (error ? reject(error) : resolve(status)))
  )
}

/** Cached, because loading a missing library is retried but koffi types can be defined only once. */
let loadedKoffi: Koffi | undefined

function loadKoffi(): Koffi {
  if (loadedKoffi !== undefined) return loadedKoffi
  if (process.platform === 'win32')
    throw new KerberosError('Kerberos logins need Linux or macOS: on Windows use WSL, a container or another mechanism')
  try {
    const koffi = requireKoffi() as Koffi
    koffi.config({ async_stack_size: 1024 * 1024 })
    koffi.struct('bytes', { length: 'size_t', value: 'void *' })
    koffi.struct('element', { key: 'str', value: 'str' })
    koffi.struct('store', { count: 'uint32', elements: 'element *' })
    loadedKoffi = koffi
    return koffi
  } catch (error) {
    throw KerberosError.about('Kerberos needs the optional package koffi (npm install koffi)', error)
  }
}

function loadNative(koffi: Koffi): Native {
  const given = process.env.ODRADEK_GSSAPI_LIBRARY
  let failure: unknown
  for (const file of given ? [given] : FILES) {
    try {
      return koffi.load(file)
    } catch (error) {
      failure ??= error
    }
  }
  const remedy = 'install libgssapi-krb5-2 (Debian), krb5-libs (Red Hat, Alpine) or krb5 (Homebrew)'
  throw KerberosError.about(`The library of MIT Kerberos is missing; ${remedy}, or set ODRADEK_GSSAPI_LIBRARY`, failure)
}
