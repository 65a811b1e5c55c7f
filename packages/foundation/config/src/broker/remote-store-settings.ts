// The settings of the three storage managers: Kafka's LocalTieredStorage, Aiven's plug-in, and the built-in one, which
// is Aiven's layout with a URL in place of four settings.
import type { PrefixedSettings } from '../prefixed-settings.ts'

export interface FolderSettings {
  readonly type: 'folder'
  readonly root: string
  /** If false, a missing root is treated as an unmounted volume. */
  readonly createsRoot: boolean
}

export interface S3Settings {
  readonly type: 's3'
  readonly bucket: string
  readonly region: string | undefined
  readonly endpoint: string | undefined
  readonly usesPathStyle: boolean | undefined
  readonly keys: { accessKeyId: string; secretAccessKey: string; sessionToken: string | undefined } | undefined
  readonly credentialsFile: string | undefined
  readonly checksCertificate: boolean
  readonly partBytes: number
  readonly storageClass: string | undefined
  /** The timeouts for one attempt, and for all attempts of a request. */
  readonly attemptTimeoutMs: number | undefined
  readonly callTimeoutMs: number | undefined
}

const customMetadataFields = ['REMOTE_SIZE', 'OBJECT_PREFIX', 'OBJECT_KEY'] as const

export interface ChunkedLayoutSettings {
  readonly layout: 'chunked'
  readonly store: FolderSettings | S3Settings
  readonly keyPrefix: string
  readonly masksKeyPrefix: boolean
  readonly chunkBytes: number
  readonly compression: 'never' | 'always' | 'unlessCompressed'
  readonly customMetadataFields: readonly (typeof customMetadataFields)[number][]
  readonly uploadBytesPerSecond: number | undefined
}

export type RemoteStoreSettings = ChunkedLayoutSettings | { readonly layout: 'files'; readonly store: FolderSettings }

const MIB = 1024 * 1024
const S3_BACKEND = 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage'
const FOLDER_BACKEND = 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage'
/** The Java SDK's credentials providers that are part of AWS's default chain. */
const CHAIN_PROVIDERS =
  /^software\.amazon\.awssdk\.auth\.credentials\.(Default|EnvironmentVariable|Profile|WebIdentityTokenFile|Container|InstanceProfile)CredentialsProvider$/

export function readLocalTieredStorage(settings: PrefixedSettings): RemoteStoreSettings {
  if (settings.flag('delete.on.close')) settings.refuse('delete.on.close', 'The store is never deleted at a shutdown')
  if (settings.flag('delete.enable') === false) settings.refuse('delete.enable', 'Expired segments are always deleted')
  const root = `${settings.required('dir').replace(/\/+$/, '')}/kafka-tiered-storage`
  return { layout: 'files', store: { type: 'folder', root, createsRoot: true } }
}

export function readAivenPlugin(settings: PrefixedSettings): RemoteStoreSettings {
  const backend = settings.required('storage.backend.class')
  const keyPrefix = settings.text('key.prefix') ?? ''
  if (!isPlainPrefix(keyPrefix) || (backend === FOLDER_BACKEND && keyPrefix.startsWith('/')))
    settings.refuse('key.prefix', 'The prefix must stay within the store')
  if (backend === S3_BACKEND)
    return readChunkedLayout(settings, readS3(settings, settings.required('storage.s3.bucket.name')), keyPrefix)
  if (backend !== FOLDER_BACKEND)
    settings.refuse('storage.backend.class', `Known here: ${S3_BACKEND}, ${FOLDER_BACKEND}`)
  settings.ignore(/^storage\.overwrite\.enabled$/)
  const root = settings.required('storage.root')
  return readChunkedLayout(settings, { type: 'folder', root, createsRoot: false }, keyPrefix)
}

export function readBuiltInStore(settings: PrefixedSettings): RemoteStoreSettings {
  const url = settings.required('url')
  // Shells do not expand the ~ in --tier=~/archive, and nothing expands it in a properties file.
  if (url.startsWith('~')) settings.refuse('url', 'Write the path of the home folder in place of ~')
  if (!/^(s3:|[a-z][a-z0-9+.-]*:\/\/)/i.test(url))
    return readChunkedLayout(settings, { type: 'folder', root: url, createsRoot: true }, '')
  const [, bucket, path = ''] = /^s3:\/\/([\w.-]+)(?:\/([^?#]*?)\/*)?$/.exec(url) ?? []
  if (bucket === undefined || !isPlainPrefix(`${path}/`))
    settings.refuse('url', 'The store must be s3://bucket, s3://bucket/prefix or the path of a folder')
  return readChunkedLayout(settings, readS3(settings, bucket), path === '' ? '' : `${path}/`)
}

const isPlainPrefix = (prefix: string): boolean => !/(^|\/)\.\.?\//.test(prefix)

function readChunkedLayout(
  settings: PrefixedSettings,
  store: FolderSettings | S3Settings,
  keyPrefix: string
): ChunkedLayoutSettings {
  if (settings.flag('encryption.enabled'))
    settings.refuse('encryption.enabled', 'Segments that the plug-in has encrypted can be neither read nor written')
  if ((settings.text('segment.format') ?? 'kafka').toLowerCase() !== 'kafka')
    settings.refuse('segment.format', 'The only format is kafka')
  // The broker has its own cache and metrics.
  settings.ignore(/^(fetch\.(chunk|indexes|manifest)\.cache|chunk\.cache|segment\.manifest\.cache|metrics)\./)
  const isCompressed = settings.flag('compression.enabled')
  const isHeuristic = settings.flag('compression.heuristic.enabled')
  if (isHeuristic && !isCompressed)
    settings.refuse('compression.heuristic.enabled', 'It needs compression.enabled=true')
  const fields =
    settings
      .text('custom.metadata.fields.include')
      ?.split(/\s*,\s*/)
      .filter(Boolean) ?? []
  if (fields.some((field) => !customMetadataFields.some((known) => known === field)))
    settings.refuse('custom.metadata.fields.include', `String must be one of: ${customMetadataFields.join(', ')}`)
  return {
    layout: 'chunked',
    store,
    keyPrefix,
    masksKeyPrefix: settings.flag('key.prefix.mask') ?? false,
    chunkBytes: settings.number('chunk.size', { min: 1, max: 2 ** 30 - 1 }) ?? 4 * MIB,
    compression: isHeuristic ? 'unlessCompressed' : isCompressed ? 'always' : 'never',
    customMetadataFields: customMetadataFields.filter((field) => fields.includes(field)),
    uploadBytesPerSecond: settings.number('upload.rate.limit.bytes.per.second', { min: MIB, max: 1e9 })
  }
}

function readS3(settings: PrefixedSettings, bucket: string): S3Settings {
  if (!/^[\w.-]+$/.test(bucket)) settings.refuse('storage.s3.bucket.name', 'Not the name of a bucket')
  const endpoint = settings.text('storage.s3.endpoint.url')
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    settings.refuse('storage.s3.endpoint.url', 'Not a URL that starts with http:// or https://')
  const [region, storageClass] = ['storage.s3.region', 'storage.s3.storage.class'].map((name) => {
    const word = settings.text(name)
    return word === undefined || /^[\w-]+$/.test(word) ? word : settings.refuse(name, 'Not a name')
  })
  // Uploads always have Content-MD5, and what is read is checked.
  settings.flag('storage.aws.checksum.check.enabled')
  settings.flag('storage.s3.legacy.md5.plugin.enabled')
  return {
    type: 's3',
    bucket,
    region,
    endpoint,
    usesPathStyle: settings.flag('storage.s3.path.style.access.enabled'),
    ...readCredentials(settings),
    checksCertificate: settings.flag('storage.aws.certificate.check.enabled') ?? true,
    partBytes: settings.number('storage.s3.multipart.upload.part.size', { min: 5 * MIB, max: 2 ** 31 - 9 }) ?? 8 * MIB,
    storageClass,
    attemptTimeoutMs: settings.number('storage.s3.api.call.attempt.timeout', { min: 1, max: 2 ** 31 - 1 }),
    callTimeoutMs: settings.number('storage.s3.api.call.timeout', { min: 1, max: 2 ** 31 - 1 })
  }
}

function readCredentials(settings: PrefixedSettings): Pick<S3Settings, 'keys' | 'credentialsFile'> {
  const provider = settings.text('storage.aws.credentials.provider.class')
  if (provider !== undefined && !CHAIN_PROVIDERS.test(provider))
    settings.refuse(
      'storage.aws.credentials.provider.class',
      "Java classes cannot be loaded; omit this setting to use AWS's default provider chain"
    )
  const credentialsFile = settings.text('storage.aws.credentials.file')
  const [id, secret, token] = [
    'storage.aws.access.key.id',
    'storage.aws.secret.access.key',
    'storage.aws.session.token'
  ]
  if ([id, secret, token].every((name) => settings.text(name) === undefined))
    return { keys: undefined, credentialsFile }
  if (credentialsFile !== undefined)
    settings.refuse('storage.aws.credentials.file', 'Specify either a file or the keys')
  const keys = {
    accessKeyId: settings.required(id),
    secretAccessKey: settings.required(secret),
    sessionToken: settings.text(token)
  }
  return { keys, credentialsFile }
}
