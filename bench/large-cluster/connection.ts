// A connection that sends requests by the name of their API, and fails if a response contains an error.
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import * as protocol from '@odradek/protocol'
import { RawClient } from '../../test/support/raw-client.ts'

type Codecs = typeof protocol
export type Api = { [Name in keyof Codecs]: Name extends `${infer Prefix}Request` ? Prefix : never }[keyof Codecs]
type Message<Name> = Name extends keyof Codecs
  ? Codecs[Name] extends protocol.MessageCodec<infer T>
    ? T
    : never
  : never
export type Request<Name extends Api> = protocol.Input<Message<`${Name}Request`>>
export type Response<Name extends Api> = Message<`${Name}Response`>

export const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

export const chunks = <T>(items: readonly T[], size: number): T[][] =>
  range(Math.ceil(items.length / size)).map((index) => items.slice(index * size, (index + 1) * size))

const SALT = Buffer.from('salt of the benchmark')
/** All users have the same password. */
export const CREDENTIAL = {
  mechanism: 1,
  iterations: 4096,
  salt: SALT,
  saltedPassword: pbkdf2Sync('password', SALT, 4096, 32, 'sha256')
}

const codecs = new Map<string, unknown>(Object.entries(protocol))
const codec = (name: string) => codecs.get(name) as protocol.MessageCodec<object>

function findError(value: unknown, expected: readonly number[]): string | undefined {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return undefined
  const { errorCode = 0, errorMessage } = value as { errorCode?: number; errorMessage?: string | null }
  if (errorCode !== 0 && !expected.includes(errorCode)) return `error ${errorCode} ${errorMessage ?? ''}`
  for (const field of Object.values(value)) {
    const error = findError(field, expected)
    if (error !== undefined) return error
  }
  return undefined
}

export class Connection implements Disposable {
  readonly #client: RawClient

  private constructor(client: RawClient) {
    this.#client = client
  }

  static async open(port: number): Promise<Connection> {
    return new Connection(await RawClient.connect(port, { answerTimeoutMs: 300_000 }))
  }

  async call<Name extends Api>(
    api: Name,
    version: number,
    body: Request<Name>,
    expectedErrors: readonly number[] = []
  ): Promise<Response<Name>> {
    const response = await this.#client.call(codec(`${api}Request`), codec(`${api}Response`), version, body as object)
    const error = findError(response, expectedErrors)
    if (error !== undefined) throw new Error(`${api}: ${error}`)
    return response as Response<Name>
  }

  /** Does not decode the response, which would delay the benchmark's other clients if it is large. */
  async callUnread<Name extends Api>(api: Name, version: number, body: Request<Name>): Promise<void> {
    this.#client.request(codec(`${api}Request`), version, body as object)
    if ((await this.#client.nextFrame()) === undefined) throw new Error(`${api}: the node closed the connection`)
  }

  async logIn(user: string): Promise<void> {
    const exchange = async (text: string) =>
      String((await this.call('SaslAuthenticate', 2, { authBytes: Buffer.from(text) })).authBytes)
    const sign = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest()

    await this.call('SaslHandshake', 1, { mechanism: 'SCRAM-SHA-256' })
    const first = `n=${user},r=nonce`
    const challenge = await exchange(`n,,${first}`)
    const final = `c=biws,${challenge.split(',')[0]}`
    const key = sign(CREDENTIAL.saltedPassword, 'Client Key')
    const signature = sign(createHash('sha256').update(key).digest(), `${first},${challenge},${final}`)
    await exchange(`${final},p=${Buffer.from(key.map((byte, index) => byte ^ signature[index])).toString('base64')}`)
  }

  [Symbol.dispose](): void {
    this.#client.close()
  }
}
