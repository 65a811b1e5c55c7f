// A real S3 server on loopback, which checks signatures and checksums: SeaweedFS.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { eventually } from '../client/eventually.ts'
import { freePort, temporaryDir } from './brokers.ts'
import { seaweedProgram } from './toolchains.ts'

const keys = { accessKeyId: 'odradek', secretAccessKey: 'only-for-tests' }
const PARTS = ['master', 'volume', 'filer', 's3']
const START_MS = 120_000

/** Resolves when its bucket `records` accepts objects. */
export async function startSeaweed() {
  await using undo = new AsyncDisposableStack()
  const dir = temporaryDir('seaweed')
  undo.defer(() => rmSync(dir, { recursive: true, force: true }))
  const credentials = [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }]
  writeFileSync(
    join(dir, 's3.json'),
    JSON.stringify({ identities: [{ name: 'test', credentials, actions: ['Admin'] }] })
  )
  const ports: Record<string, number> = {}
  for (const part of PARTS) for (const name of [`${part}.port`, `${part}.port.grpc`]) ports[name] = await freePort()
  const options = {
    ...ports,
    dir,
    ip: '127.0.0.1',
    'ip.bind': '127.0.0.1',
    'master.telemetry': false,
    'master.peers': 'none',
    'master.volumeSizeLimitMB': 1024,
    'volume.max': 100,
    'volume.minFreeSpace': '100MiB',
    'filer.localSocket': join(dir, 'filer.sock'),
    s3: true,
    's3.config': join(dir, 's3.json'),
    's3.localSocket': join(dir, 's3.sock'),
    's3.port.iceberg': 0
  }
  const flags = Object.entries(options).map(([name, value]) => `-${name}=${value}`)
  const child = spawn(seaweedProgram(), ['-logtostderr', 'server', ...flags], {
    cwd: dir,
    env: { HOME: dir, TMPDIR: dir }
  })
  const closed = once(child, 'close')
  undo.defer(async () => {
    child.kill('SIGKILL')
    await closed
    // No option moves these sockets.
    for (const part of PARTS) rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[`${part}.port.grpc`]}.sock`, { force: true })
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output = output.slice(-3000) + text))
  const url = `http://127.0.0.1:${ports['s3.port']}`
  const client = new AwsClient({ ...keys, service: 's3', region: 'us-east-1', retries: 0 })
  const request = async (method: string, path: string, body?: Buffer<ArrayBuffer>): Promise<Buffer> => {
    const response = await client.fetch(`${url}/records${path}`, {
      method,
      body,
      signal: AbortSignal.timeout(START_MS)
    })
    const bytes = Buffer.from(await response.arrayBuffer())
    if (response.ok || (path === '' && response.status === 409)) return bytes
    throw new Error(`SeaweedFS responds with ${response.status} to ${method} ${path}: ${bytes}\n${output}`)
  }
  await eventually(async () => {
    await request('PUT', '')
    // The first object of some size makes the server create its volumes.
    await request('PUT', '/first', Buffer.alloc(100_000))
    await request('DELETE', '/first')
  }, START_MS)
  const list = async (query: string): Promise<string[]> =>
    Array.from(String(await request('GET', query)).matchAll(/<Key>(.*?)<\/Key>/g), ([, key]) => key)
  const running = undo.move()
  return {
    /** AWS's variables for this server. */
    env: {
      AWS_ENDPOINT_URL_S3: url,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true'
    },
    /** The same as settings of a store, without their prefix. */
    settings: {
      'storage.s3.endpoint.url': url,
      'storage.s3.region': 'us-east-1',
      'storage.aws.access.key.id': keys.accessKeyId,
      'storage.aws.secret.access.key': keys.secretAccessKey
    },
    request,
    /** The first thousand. */
    keys: async () => (await list('?list-type=2')).filter((key) => !key.endsWith('/')),
    /** The keys of multipart uploads that have not ended. */
    uploads: () => list('?uploads'),
    [Symbol.asyncDispose]: () => running.disposeAsync()
  }
}
