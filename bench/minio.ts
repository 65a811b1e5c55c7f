// A real S3 server on loopback, with one folder as its drive: MinIO.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { AwsClient } from 'aws4fetch'
import { eventually } from '../test/client/eventually.ts'
import { freePort, temporaryDir } from '../test/interop/support/brokers.ts'
import { minioProgram } from '../test/interop/support/toolchains.ts'

const keys = { accessKeyId: 'odradek', secretAccessKey: 'only-for-tests' }
const START_MS = 60_000

/** Resolves when it has the bucket `records`. */
export async function startMinio() {
  await using undo = new AsyncDisposableStack()
  const dir = temporaryDir('minio')
  undo.defer(() => rmSync(dir, { recursive: true, force: true }))

  const address = `127.0.0.1:${await freePort()}`
  const user = { MINIO_ROOT_USER: keys.accessKeyId, MINIO_ROOT_PASSWORD: keys.secretAccessKey }
  const env = { ...user, HOME: dir, MINIO_UPDATE: 'off', MINIO_BROWSER: 'off', MINIO_CALLHOME_ENABLE: 'off' }
  const child = spawn(minioProgram(), ['server', '--quiet', '--address', address, `${dir}/drive`], {
    env,
    stdio: 'ignore'
  })
  const closed = once(child, 'close')
  undo.defer(async () => {
    child.kill('SIGKILL')
    await closed
  })

  const client = new AwsClient({ ...keys, service: 's3', region: 'us-east-1', retries: 0 })
  const request = async (method: string, path: string, body?: Buffer<ArrayBuffer>): Promise<Buffer> => {
    const response = await client.fetch(`http://${address}/records${path}`, { method, body })
    const bytes = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new Error(`MinIO responds with ${response.status} to ${method} ${path}: ${bytes}`)
    return bytes
  }
  await eventually(() => request('PUT', ''), START_MS)

  const running = undo.move()
  return {
    env: {
      AWS_ENDPOINT_URL_S3: `http://${address}`,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true'
    },
    request,
    [Symbol.asyncDispose]: () => running.disposeAsync()
  }
}
