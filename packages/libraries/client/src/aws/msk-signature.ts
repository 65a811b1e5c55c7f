// Builds the credential for Amazon MSK: a presigned request (Signature Version 4) for the action kafka-cluster:Connect.
// The client never sends this request itself. The broker has AWS verify it.
import { hash } from 'node:crypto'
import { type AwsCredentials, AwsSigner, encodeQuery, SIGNATURE_ALGORITHM } from '@odradek/aws'

export interface Signing {
  readonly host: string
  readonly region: string
  readonly credentials: AwsCredentials
  readonly nowMs: number
}

const SERVICE = 'kafka-cluster'
const VALID_SECONDS = 900
const USER_AGENT = 'odradek'
export const PAYLOAD_VERSION = '2020_10_22'

/** The first message of AWS_MSK_IAM. */
export function iamPayload(signing: Signing): Buffer {
  const query = signedQuery(signing).map(([name, value]) => [name.toLowerCase(), value])
  const fields = {
    version: PAYLOAD_VERSION,
    host: signing.host,
    'user-agent': USER_AGENT,
    ...Object.fromEntries(query)
  }
  return Buffer.from(JSON.stringify(fields))
}

/** The token for OAUTHBEARER, which is valid for all brokers of a region. */
export function iamToken(signing: Omit<Signing, 'host'>): string {
  const host = `kafka.${signing.region}.amazonaws.com`
  const query = encodeQuery([...signedQuery({ ...signing, host }), ['User-Agent', USER_AGENT]])
  return Buffer.from(`https://${host}/?${query}`).toString('base64url')
}

type Query = [name: string, value: string][]

function signedQuery({ host, region, credentials, nowMs }: Signing): Query {
  const { sessionToken } = credentials
  const signer = new AwsSigner({ service: SERVICE, region, credentials, nowMs })
  // The signature covers the parameters in the order of their names.
  const query: Query = [
    ['Action', `${SERVICE}:Connect`],
    ['X-Amz-Algorithm', SIGNATURE_ALGORITHM],
    ['X-Amz-Credential', signer.credential],
    ['X-Amz-Date', signer.time],
    ['X-Amz-Expires', String(VALID_SECONDS)],
    ...(sessionToken ? ([['X-Amz-Security-Token', sessionToken]] satisfies Query) : []),
    ['X-Amz-SignedHeaders', 'host']
  ]
  const request = {
    method: 'GET',
    path: '/',
    query: encodeQuery(query),
    headers: { host },
    payloadHash: hash('sha256', '')
  }
  return [...query, ['X-Amz-Signature', signer.sign(request).signature]]
}
