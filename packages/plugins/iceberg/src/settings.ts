// The settings of the Iceberg sink: those of Apache's connector, and additions for upserts, sizes and maintenance.

import {
  ConfigError,
  definePluginSettings,
  FOLLOW_COLUMNS_SETTING,
  flag as isSet,
  keyedCopySettings,
  list,
  required,
  type Settings,
  setting,
  wholePattern,
  withPrefix
} from '@odradek/connect'
import { PLACEHOLDER } from '@odradek/connect-postgres/change-events'
import {
  checkHeaderValue,
  checkHttpUrl,
  checkProviderClass,
  refuse,
  retryDefinitions,
  type SinkClass
} from '@odradek/connectors/shared'
import { isPortableName } from '@odradek/world'
import type { ColumnOptions } from './columns/options.ts'
import {
  COLUMN_SETTING,
  parseRules,
  RECORD_COLUMNS,
  REKEY_SETTING,
  RENAME_SETTING,
  RETYPE_SETTING
} from './columns/rules.ts'
import { isInBucket, isOnDisk } from './table/files.ts'

const MIB = 1024 * 1024
const CATALOG = 'iceberg.catalog.'
const NAME_BYTES_MAX = 255
const CATALOG_CLASSES: Settings = {
  'org.apache.iceberg.rest.RESTCatalog': 'rest',
  'org.apache.iceberg.hadoop.HadoopCatalog': 'hadoop'
}

const text = (doc: string) => ({ ...setting.string(), doc })
const secret = (doc: string) => ({ ...text(doc), type: 'PASSWORD' as const })
const flag = (doc: string) => ({ ...setting.boolean(false), doc })
const tableFlag = (doc: string) => ({
  ...setting.boolean(),
  doc: `${doc} Default: \`true\` for a new table, which records its value.`
})
const count = (byDefault: number, min: number, doc: string) => ({ ...setting.wholeNumber(byDefault, { min }), doc })

const definitions = definePluginSettings({
  'iceberg.tables': {
    ...setting.listOrEmpty(),
    importance: 'HIGH',
    doc: 'The target tables, each as `namespace.table`.'
  },
  'iceberg.tables.dynamic-enabled': flag(
    'Routes each record to the table whose name is in the route field, converted to lowercase.'
  ),
  'iceberg.tables.route-field': text(
    'The field that contains the table name, or that `iceberg.table.NAME.route-regex` must match.'
  ),
  'iceberg.tables.default-commit-branch': {
    ...setting.string('main'),
    doc: 'The branch to commit to. `iceberg.table.NAME.commit-branch` overrides it for one table.'
  },
  'iceberg.tables.default-id-columns': text(
    'The key columns. `iceberg.table.NAME.id-columns` overrides them for one table.'
  ),
  'iceberg.tables.default-partition-by': text(
    'The partition spec of new tables, such as `day(at),region`. `iceberg.table.NAME.partition-by` overrides it for one table.'
  ),
  'iceberg.tables.auto-create-enabled': flag(
    'Creates missing tables, with the properties `iceberg.tables.auto-create-props.NAME`.'
  ),
  'iceberg.tables.evolve-schema-enabled': tableFlag(
    'Whether the sink adds, widens and renames columns. With `false`, it ignores fields that have no column. ' +
      'If unset for a table that was created without it, the sink stops at such a field. ' +
      '`iceberg.tables.retype.FIELD=true` creates a new column for a field that no longer fits its column, and ' +
      '`iceberg.tables.rename.FIELD=NAME` declares that a field was renamed.'
  ),
  'iceberg.tables.text-fallback-enabled': tableFlag(
    'Makes a new column a string if no other type fits its first values, or if they are objects whose keys look like ids. ' +
      '`iceberg.tables.column.FIELD=TYPE` declares a type, or `json`, `map`, `struct`, `omit` or `auto`.'
  ),
  'iceberg.tables.record-columns': {
    ...setting.listOrEmpty(),
    doc: "Adds columns such as `_offset` for the record's `time`, `key`, `topic`, `partition`, `offset` or `headers`."
  },
  [REKEY_SETTING]: flag('Lets an upsert table adopt a new record key without a new snapshot.'),
  'iceberg.tables.schema-force-optional': flag('Makes all new columns optional.'),
  'iceberg.tables.schema-case-insensitive': flag('Matches fields to columns case-insensitively.'),
  'iceberg.tables.replace-null-with-default': flag(
    "Replaces a null with the field's default value, except in upserts."
  ),
  'iceberg.tables.time-types-enabled': tableFlag(
    'Maps the time, decimal and UUID types of Avro and Debezium to the matching Iceberg types. Upserts always do this.'
  ),
  'iceberg.tables.upsert-mode-enabled': flag(
    "Keeps the last row of each key, and applies tombstones and Debezium's envelopes."
  ),
  'unavailable.value.placeholder': PLACEHOLDER,
  ...keyedCopySettings,
  'iceberg.catalog.type': {
    ...text('The catalog type: `rest`, or `hadoop` for a folder or bucket without a catalog server.'),
    importance: 'HIGH'
  },
  'iceberg.catalog.uri': text('The URL of the REST catalog. `iceberg.catalog.header.NAME` adds a request header.'),
  'iceberg.catalog.warehouse': text(
    'The warehouse location, as an absolute path or `s3://BUCKET/PREFIX`. For a REST catalog, the warehouse name.'
  ),
  'iceberg.catalog.new-tables.location': text(
    'The base location of new tables, for a REST catalog that does not choose one. Each table is created in `NAMESPACE/TABLE` under it.'
  ),
  'iceberg.catalog.token': secret('A bearer token for the REST catalog.'),
  'iceberg.catalog.credential': secret('The OAuth 2 client credentials, as `ID:SECRET`.'),
  'iceberg.catalog.oauth2-server-uri': text("The token endpoint; default: the catalog's `v1/oauth/tokens`."),
  'iceberg.catalog.scope': text('The scope of the token; default: `catalog`.'),
  'iceberg.catalog.rest.auth.type': {
    ...setting.oneOf(['none', 'basic', 'oauth2', 'sigv4']),
    doc: 'The authentication method; only `sigv4` must be set explicitly.'
  },
  'iceberg.catalog.rest.auth.basic.password': secret('The password of `iceberg.catalog.rest.auth.basic.username`.'),
  'iceberg.catalog.rest.signing-name': text('The service for SigV4, such as `glue`; default: `execute-api`.'),
  'iceberg.catalog.rest.signing-region': text('The region for SigV4.'),
  'iceberg.catalog.rest.access-key-id': text(
    'The access key id for SigV4; default: the AWS credential provider chain.'
  ),
  'iceberg.catalog.rest.secret-access-key': secret('The secret of that key.'),
  'iceberg.catalog.rest.session-token': secret('The token of that key.'),
  'iceberg.catalog.client.region': text('The region of the bucket; default: `AWS_REGION`.'),
  'iceberg.catalog.client.assume-role.arn': text('The ARN of a role to assume.'),
  'iceberg.catalog.s3.endpoint': text('The endpoint of an S3-compatible store other than Amazon S3.'),
  'iceberg.catalog.s3.path-style-access': text(
    'With `true`, the bucket name is part of the URL path. This is the default if an endpoint is set.'
  ),
  'iceberg.catalog.s3.access-key-id': text(
    'The access key id for S3, used if the catalog vends no credentials; default: the AWS credential provider chain.'
  ),
  'iceberg.catalog.s3.secret-access-key': secret('The secret of that key.'),
  'iceberg.catalog.s3.session-token': secret('The token of that key.'),
  'iceberg.catalog.s3.remote-signing-enabled': text(
    'With `true`, the REST catalog signs S3 requests. By default, it does so if it offers remote signing and the sink has no credentials.'
  ),
  'iceberg.catalog.s3.delete-enabled': text('With `false`, the sink never deletes files from S3.'),
  'iceberg.catalog.s3.sse.type': {
    ...setting.oneOf(['none', 's3', 'kms', 'dsse-kms']),
    doc: 'The type of S3 server-side encryption. `iceberg.catalog.s3.sse.key` sets the key.'
  },
  'iceberg.control.commit.interval-ms': count(
    300_000,
    0,
    'The commit interval: how long a record may wait before it is committed.'
  ),
  'iceberg.control.commit.bytes': count(
    512 * MIB,
    1,
    'A task commits before the interval ends once it has collected this many bytes.'
  ),
  'iceberg.buffer.bytes': count(64 * MIB, 1, 'The memory per task for rows that have not yet been written to a file.'),
  'iceberg.control.topic': {
    ...setting.string('control-iceberg'),
    doc: "The control topic of Apache's sink. This sink only reads it, to find files that Apache's sink left uncommitted."
  },
  'iceberg.connect.group-id': text("The consumer group that Apache's sink used, if it was not `connect-NAME`."),
  'iceberg.restored.records': {
    ...setting.oneOf(['fail', 'skip', 'write'], 'fail'),
    doc: 'How to handle a recreated topic whose first records have offsets and timestamps that the table has already passed, as after a restore.'
  },
  'iceberg.upkeep.tables': {
    ...setting.oneOf(['created', 'all', 'none'], 'created'),
    doc: 'The tables that get maintenance (snapshot expiry and compaction). `created` means those that Odradek created.'
  },
  'iceberg.upkeep.snapshots': count(
    100,
    1,
    'The number of snapshots to keep, unless the table sets `history.expire.max-snapshot-age-ms`.'
  ),
  'iceberg.upkeep.commits': count(
    10,
    1,
    'The number of commits between maintenance runs, which expire snapshots and compact small files.'
  ),
  'iceberg.upkeep.deleted-percent': {
    ...setting.wholeNumber(30, { min: 0, max: 100 }),
    doc: 'A file is rewritten when this percentage of its rows is deleted. With `0`, maintenance leaves no delete files; that is the default for an older table that has no position deletes.'
  }
})

export const icebergClass: SinkClass = {
  name: 'org.apache.iceberg.connect.IcebergSinkConnector',
  aliases: ['IcebergSinkConnector', 'IcebergSink'],
  served: { ...definitions.descriptions, ...retryDefinitions },
  servedFamilies:
    /^iceberg\.((catalog|kafka|tables\.((auto-create|write)-props|column|rename|retype))\.|table\..+\.(route-regex|id-columns|partition-by|commit-branch)$)/,
  withoutEffect: [
    'iceberg.catalog',
    'iceberg.control.group-id-prefix',
    'iceberg.control.commit.timeout-ms',
    'iceberg.control.commit.threads',
    'iceberg.control.commit.max-consecutive-failures',
    'iceberg.coordinator.transactional.prefix',
    'iceberg.coordinator.transactional.suffix',
    'iceberg.coordinator-executor-keep-alive-timeout-ms'
  ],
  unsupported: {
    'iceberg.hadoop-conf-dir': '',
    'iceberg.tables.cdc-field': '',
    'iceberg.catalog.s3.access-grants.enabled': 'false',
    'iceberg.tables.auto-create-props.format-version': '2',
    'iceberg.tables.auto-create-props.write.format.default': 'parquet',
    'iceberg.tables.write-props.write.format.default': 'parquet'
  },
  families: /^iceberg\./
}

/** A table name becomes part of paths, and with dynamic routing it comes from a record. */
export function findNameProblem(name: string, { isRest }: { isRest: boolean }): string | undefined {
  const levels = name.split('.')
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) return `the name of a table has at most ${NAME_BYTES_MAX} bytes`
  if (!levels.every((level) => /^[\p{L}\p{M}\p{N}_$ -]+$/u.test(level)))
    return 'the name of a table has letters, digits, _ and -, and dots between its levels'
  if (!isRest && !levels.every(isPortableName))
    return 'the name of a table must be one that Windows allows for a folder'
  return isRest && levels.length < 2 ? 'a table in a REST catalog is named NAMESPACE.TABLE' : undefined
}

function readCatalog(settings: Settings): { isRest: boolean; catalog: Settings } {
  const catalog = withPrefix(settings, CATALOG)
  const name = `${CATALOG}${'catalog-impl' in catalog ? 'catalog-impl' : 'type'}`
  const type = CATALOG_CLASSES[required(settings, name)] ?? settings[name].toLowerCase()
  if (type !== 'rest' && type !== 'hadoop')
    refuse(name, `the catalog ${settings[name]} is not supported; use the type rest, or hadoop for a folder`)
  if (type === 'rest') checkHttpUrl(required(settings, `${CATALOG}uri`), { setting: `${CATALOG}uri` })
  else if (!isOnDisk(required(settings, `${CATALOG}warehouse`)) && !isInBucket(catalog.warehouse))
    refuse(`${CATALOG}warehouse`, 'it must be an absolute path or s3://BUCKET/PREFIX')
  if (type === 'hadoop' && catalog['s3.remote-signing-enabled']?.toLowerCase() === 'true')
    refuse(`${CATALOG}s3.remote-signing-enabled`, 'only a REST catalog can sign requests')
  if ('io-impl' in catalog && !/\.(S3|Hadoop|Resolving)FileIO$/.test(catalog['io-impl']))
    refuse(`${CATALOG}io-impl`, `${catalog['io-impl']} is not supported; files are in S3 or in a folder`)
  checkProviderClass(settings, `${CATALOG}client.credentials-provider`)
  for (const [property, value] of Object.entries(catalog)) {
    const setting = CATALOG + property
    if (/^(token$|header\.)/.test(property)) checkHeaderValue(value, { setting })
    if (property === 's3.endpoint') checkHttpUrl(value, { setting })
    if (property.endsWith('.access-key-id')) required(settings, setting.replace('access-key-id', 'secret-access-key'))
  }
  return { isRest: type === 'rest', catalog }
}

type Values = ReturnType<typeof definitions.read>

/** In the form in which a table stores them. */
function readColumnRules(settings: Settings, values: Values): Settings {
  const recordRules = values['iceberg.tables.record-columns'].map((name) => {
    const known = RECORD_COLUMNS.find((each) => each === name.replace(/^_/, ''))
    if (known === undefined)
      refuse('iceberg.tables.record-columns', `${name} is not one of ${RECORD_COLUMNS.join(', ')}`)
    return [`_${known}`, 'record']
  })
  const given = Object.entries(withPrefix(settings, COLUMN_SETTING)).map(([path, text]) => [path, text.toLowerCase()])

  const rules = Object.fromEntries([...recordRules, ...given])
  parseRules(rules)
  return rules
}

/** No record shows whether two fields have exchanged their names yet. */
function refuseExchange(formerNames: ReadonlyMap<string, string>): void {
  for (const [path, former] of formerNames) {
    const parent = path.slice(0, path.lastIndexOf('.') + 1)
    const name = path.slice(parent.length)
    if (name === former || formerNames.get(parent + former) !== name) continue

    throw new ConfigError(
      `The renames of ${former} to ${name} and back contradict each other. For a rollback, give only the later one. ` +
        'If two columns have exchanged their names, give neither, and have the source send all rows again'
    )
  }
}

function readColumnOptions(settings: Settings, values: Values): ColumnOptions {
  const upserts = values['iceberg.tables.upsert-mode-enabled']
  const retypes = Object.keys(withPrefix(settings, RETYPE_SETTING))
  const renames = Object.entries(withPrefix(settings, RENAME_SETTING)).map(([path, given]): [string, string] => {
    const parent = path.slice(0, path.lastIndexOf('.') + 1)
    return [given.startsWith(parent) ? given : parent + given, path.slice(parent.length)]
  })
  refuseExchange(new Map(renames))

  return {
    evolves: values['iceberg.tables.evolve-schema-enabled'],
    dropsColumns: values[FOLLOW_COLUMNS_SETTING],
    forceOptional: values['iceberg.tables.schema-force-optional'],
    caseInsensitive: values['iceberg.tables.schema-case-insensitive'],
    usesDefaults: values['iceberg.tables.replace-null-with-default'] && !upserts,
    hasLogicalTypes: upserts || values['iceberg.tables.time-types-enabled'],
    fallsBackToText: values['iceberg.tables.text-fallback-enabled'],
    formerNames: new Map(renames),
    retypes: new Set(retypes.filter((path) => isSet(settings, RETYPE_SETTING + path, false)))
  }
}

export type IcebergSettings = ReturnType<typeof readSettings>

export function readSettings(settings: Settings) {
  const values = definitions.read(settings)
  const { isRest, catalog } = readCatalog(settings)
  const { 'iceberg.tables': tables, 'iceberg.tables.dynamic-enabled': isDynamic } = values
  if (isDynamic === tables.length > 0) refuse('iceberg.tables', 'set either this or iceberg.tables.dynamic-enabled')
  if (isDynamic) required(settings, 'iceberg.tables.route-field')
  const routes = [...new Set(tables)].map((name) => {
    const problem = findNameProblem(name, { isRest })
    if (problem !== undefined) refuse('iceberg.tables', problem)
    const regex = `iceberg.table.${name}.route-regex`
    return { name, pattern: regex in settings ? wholePattern(settings, regex) : undefined }
  })
  return {
    ...values,
    isRest,
    catalog,
    routes,
    connector: settings.name ?? '',
    upserts: values['iceberg.tables.upsert-mode-enabled'],
    hasDeletedPercent: Boolean(settings['iceberg.upkeep.deleted-percent']),
    columnRules: readColumnRules(settings, values),
    columnOptions: readColumnOptions(settings, values),
    createProperties: withPrefix(settings, 'iceberg.tables.auto-create-props.'),
    writeProperties: withPrefix(settings, 'iceberg.tables.write-props.'),
    forTable(name: string) {
      const own = withPrefix(settings, `iceberg.table.${name}.`)
      return {
        branch: own['commit-branch'] ?? values['iceberg.tables.default-commit-branch'],
        idColumns: list(own['id-columns'] ?? values['iceberg.tables.default-id-columns']),
        partitionBy: own['partition-by'] ?? values['iceberg.tables.default-partition-by'] ?? ''
      }
    }
  }
}
