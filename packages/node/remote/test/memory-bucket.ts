// The part of S3 that the store uses, in memory, for faults that a real server cannot be told to have.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createWorld, openStorage } from './support.ts'

export const s3Error = (status: number, code: string): HttpResponse => ({
  status,
  body: Buffer.from(`<Error><Code>${code}</Code><Token>secret</Token></Error>`)
})
const ok = (body = '', headers = {}): HttpResponse => ({ status: 200, headers, body: Buffer.from(body) })

export class MemoryBucket {
  readonly objects = new Map<string, Buffer>()
  readonly uploads = new Map<string, { key: string; parts: Buffer[] }>()
  readonly requests: HttpRequest[] = []
  /** Stands between the store and the bucket. */
  intercept: (request: HttpRequest, serve: (request: HttpRequest) => HttpResponse) => HttpResponse = (request, serve) =>
    serve(request)

  readonly world = createWorld({
    network: {
      ...createWorld().network,
      request: async (request) => {
        this.requests.push(request)
        return this.intercept(request, (given) => this.#serve(given))
      }
    }
  })

  open(settings: Record<string, string> = {}) {
    return openStorage(this.world, 'odradek', {
      url: 's3://bucket/a&b',
      'storage.s3.endpoint.url': 'http://127.0.0.1:1',
      'storage.s3.multipart.upload.part.size': String(5 * 1024 * 1024),
      ...(!('storage.aws.credentials.file' in settings) && {
        'storage.aws.access.key.id': 'id',
        'storage.aws.secret.access.key': 'secret'
      }),
      ...settings
    })
  }

  #serve({ method, url, headers, body }: HttpRequest): HttpResponse {
    const { pathname, searchParams: query } = new URL(url)
    const key = decodeURIComponent(pathname).replace(/^\/bucket\/?/, '')
    if (method === 'PUT' && headers['content-md5'] !== hash('md5', body ?? '', 'base64'))
      return s3Error(400, 'BadDigest')
    if (query.has('uploads') || query.has('uploadId')) return this.#serveUpload(method, key, query, body as Buffer)
    if (query.has('list-type')) return this.#serveList(query)
    if (method === 'PUT') this.objects.set(key, Buffer.from(body as Buffer))
    if (method === 'DELETE') this.objects.delete(key)
    if (method === 'PUT' || method === 'DELETE') return ok()
    const object = this.objects.get(key)
    if (object === undefined) return s3Error(404, 'NoSuchKey')
    if (method === 'HEAD') return ok('', { 'content-length': String(object.length) })
    if (headers.range === undefined) return { status: 200, body: Buffer.from(object) }
    const [first, last] = headers.range.slice('bytes='.length).split('-').map(Number)
    if (first >= object.length) return s3Error(416, 'InvalidRange')
    const bytes = Buffer.from(object.subarray(first, last + 1))
    const range = `bytes ${first}-${first + bytes.length - 1}/${object.length}`
    return { status: 206, headers: { 'content-range': range }, body: bytes }
  }

  /** Two keys on a page. */
  #serveList(query: URLSearchParams): HttpResponse {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(query.get('prefix') ?? '')).sort()
    const first = Number(query.get('continuation-token'))
    const listed = keys.slice(first, first + 2).map((key) => `<Key>${key.replaceAll('&', '&amp;')}</Key>`)
    const next = `<IsTruncated>${first + 2 < keys.length}</IsTruncated><NextContinuationToken>${first + 2}</NextContinuationToken>`
    return ok(`<ListBucketResult>${listed.join('')}${next}</ListBucketResult>`)
  }

  #serveUpload(method: string, key: string, query: URLSearchParams, body: Buffer): HttpResponse {
    if (method === 'GET') {
      const listed = [...this.uploads].filter(([, upload]) => upload.key.startsWith(query.get('prefix') ?? ''))
      const xml = listed.map(([id, upload]) => `<Upload><Key>${upload.key}</Key><UploadId>${id}</UploadId></Upload>`)
      return ok(xml.join('').replaceAll('&', '&amp;'))
    }
    const id = query.get('uploadId') ?? `upload+${this.requests.length}`
    if (query.has('uploads')) this.uploads.set(id, { key, parts: [] })
    const upload = this.uploads.get(id)
    if (upload === undefined) return s3Error(404, 'NoSuchUpload')
    if (query.has('uploads')) return ok(`<UploadId>${id}</UploadId>`)
    if (method === 'PUT') {
      upload.parts[Number(query.get('partNumber')) - 1] = body
      return ok('', { etag: `"${query.get('partNumber')}"` })
    }
    if (method === 'POST') {
      const listed = [...String(body).matchAll(/<PartNumber>(\d+)<\/PartNumber><ETag>"\1"/g)]
      assert.equal(listed.length, upload.parts.length)
      this.objects.set(key, Buffer.concat(upload.parts))
    }
    this.uploads.delete(id)
    return ok()
  }
}
