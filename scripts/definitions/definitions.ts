// Compares definitions/ with the jars of a release of Apache Kafka. It needs Java and Maven.
//
//   npm run definitions -- VERSION [--write]
//
// Prints one line for each difference, and with --write stores them. Only facts are taken, no texts. Nothing is
// removed: what the release no longer has is printed, and stays for older peers and stored data.
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { kafkaReleaseClassPath } from '../../test/support/toolchains.ts'

type Row = Record<string, unknown>
interface Facts {
  apis: Row[]
  errors: Row[]
  metadataRecordType: Row[]
  latestProduction: string
  levels: Row[]
  features: Row[]
  configs: Record<string, Row[]>
}

const version = process.argv.slice(2).find((argument) => /^\d+\.\d+\.\d+$/.test(argument))
if (version === undefined) {
  console.error('usage: npm run definitions -- VERSION [--write], with a VERSION such as 4.4.0')
  process.exit(2)
}
const release = version.replace(/\.\d+$/, '')
const folder = join(import.meta.dirname, '../../definitions')

/** Fields that Kafka has renamed keep their names here, because programs use them. Names are not on the wire. */
const keptNames: Readonly<Record<string, string>> = {
  'TxnOffsetCommitRequest.GenerationIdOrMemberEpoch': 'GenerationId',
  'StreamsGroupHeartbeatResponse.AcceptableRecoveryLagLegacy': 'AcceptableRecoveryLag',
  'StreamsGroupHeartbeatResponse.AcceptableRecoveryLag': 'AcceptableRecoveryLagOffsets'
}
/**
 * The facts of a known setting that are compared. The text of its validator is not, because definitions/ has more than
 * Java prints.
 */
const SETTING_FACTS = ['name', 'type', 'default', 'importance']

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }
/** Keeps the digits of numbers that a double would change, such as Long.MAX_VALUE. */
const parse = <T>(text: string): T =>
  JSON.parse(text, (_, value, context?: { source?: string }) =>
    typeof value === 'number' && context?.source !== undefined && context.source !== String(value)
      ? rawJSON(context.source)
      : value
  )
const read = <T>(file: string): T => parse(readFileSync(join(folder, file), 'utf8'))
const json = (value: unknown): string => JSON.stringify(value)
const rowsText = (rows: readonly unknown[]): string => `[\n${rows.map((row) => ` ${json(row)}`).join(',\n')}\n]`

let differences = 0
function report(line: string): void {
  differences++
  console.log(line)
}

/** Stores the text that `compare` returns, if that has reported a difference. */
function update(file: string, compare: () => string): void {
  const before = differences
  const text = compare()
  if (differences > before && process.argv.includes('--write')) writeFileSync(join(folder, file), text)
}

/** Reports the differences and returns the rows of both sides. A row keeps the facts that only `known` has. */
function merge(label: string, key: string, known: readonly Row[], found: readonly Row[]): Row[] {
  const merged = new Map(known.map((row) => [row[key], row]))
  for (const row of found) {
    const old = merged.get(row[key])
    if (old === undefined) report(`+ ${label} ${json(row)}`)
    else
      for (const fact of Object.keys(row))
        if (json(old[fact]) !== json(row[fact]))
          report(`~ ${label} ${row[key]}: ${fact} ${json(old[fact])} -> ${json(row[fact])}`)
    merged.set(row[key], { ...old, ...row })
  }
  for (const row of known)
    if (row.removed !== true && !found.some((other) => other[key] === row[key]))
      console.log(`- ${label} ${row[key]} is not in ${version}, and is kept`)
  return [...merged.values()]
}

// ---- messages

const STRING_OR_COMMENT = /("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[\s\S]*?\*\//g

function withoutTexts(message: string, { about: _, ...struct }: Row): Row {
  for (const list of ['fields', 'commonStructs'])
    if (list in struct) struct[list] = (struct[list] as Row[]).map((field) => withoutTexts(message, field))
  return { ...struct, name: keptNames[`${message}.${struct.name}`] ?? struct.name }
}

/** One row for the message and one for each field and struct in it. */
function flatten({ fields = [], commonStructs = [], name, ...facts }: Row, parent = ''): Row[] {
  const path = `${parent}${name}`
  const inner = [
    ...(fields as Row[]).flatMap((field) => flatten(field, `${path}.`)),
    ...(commonStructs as Row[]).flatMap((struct) => flatten(struct, `${path}:`))
  ]
  const order = (fields as Row[]).map((field) => field.name).join()
  return [{ path, ...Object.fromEntries(Object.entries(facts).sort()), ...(order === '' ? {} : { order }) }, ...inner]
}

function structText({ fields, commonStructs, ...facts }: Row, depth = 0): string {
  const lists = Object.entries({ fields, commonStructs }).map(([name, list]) => {
    const items = (list as Row[] | undefined)?.map((item) => `\n${' '.repeat(depth + 1)}${structText(item, depth + 1)}`)
    return items === undefined ? '' : `,${depth === 0 ? '\n' : ''}"${name}":[${items.join(',')}]`
  })
  return `${json(facts).slice(0, -1)}${lists.join('')}}`
}

function readSchemas(classPath: string): Row[] {
  const work = mkdtempSync(join(tmpdir(), 'odradek-definitions-'))
  try {
    for (const jar of globSync(classPath.replace(/\*$/, 'kafka-*.jar')))
      execFileSync('jar', ['-xf', jar, 'common/message', 'common/metadata', 'message'], { cwd: work })
    return globSync(join(work, '**/*.json')).map((file) => {
      const schema = parse<Row>(readFileSync(file, 'utf8').replace(STRING_OR_COMMENT, '$1'))
      return withoutTexts(schema.name as string, schema)
    })
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function compareMessages(classPath: string): void {
  const files = globSync('messages/*.json', { cwd: folder })
  const known = new Map(files.map((file) => [read<Row>(file).name, file]))
  for (const schema of readSchemas(classPath)) {
    const file = known.get(schema.name)
    update(file ?? `messages/${schema.name}.json`, () => {
      if (file === undefined) report(`+ message ${schema.name}, versions ${schema.validVersions}`)
      else {
        const old = flatten(read(file))
        // A fact that the release has dropped is a difference too.
        const dropped = (row: Row) => Object.keys(old.find(({ path }) => path === row.path) ?? {})
        const found = flatten(schema).map((row) => ({
          ...Object.fromEntries(dropped(row).map((fact) => [fact, undefined])),
          ...row
        }))
        merge('field', 'path', old, found)
      }
      return `${structText(schema)}\n`
    })
  }
}

// ---- tables

function compareFeatures(facts: Facts): string {
  const known = read<{ 'metadata.version': Row; features: Row[] }>('features.json')
  const { minimum, latestProduction, levels } = known['metadata.version']
  if (latestProduction !== facts.latestProduction)
    report(`~ metadata.version: latestProduction ${latestProduction} -> ${facts.latestProduction}`)
  const head = json({ minimum, latestProduction: facts.latestProduction }).slice(0, -1)
  const allLevels = rowsText(merge('metadata.version', 'level', levels as Row[], facts.levels))
  const features = rowsText(merge('feature', 'feature', known.features, facts.features))
  return `{\n"metadata.version":${head},"levels":${allLevels}},\n"features":${features}\n}\n`
}

function compareRecordTypes(facts: Facts): string {
  const rows = merge('record', 'id', read<Facts>('enums.json').metadataRecordType, facts.metadataRecordType)
  const text = readFileSync(join(folder, 'enums.json'), 'utf8')
  return text.replace(/(?<="metadataRecordType":)\[[^\]]*\]/, rowsText(rows))
}

function compareSettings(kind: string, settings: readonly Row[]): string {
  const known = read<Row[]>(`configs/${kind}.json`)
  const found = settings.map((row) =>
    known.some(({ name }) => name === row.name)
      ? Object.fromEntries(Object.entries(row).filter(([fact]) => SETTING_FACTS.includes(fact)))
      : { ...row, since: release }
  )
  return `${rowsText(merge(`${kind} setting`, 'name', known, found))}\n`
}

const classPath = kafkaReleaseClassPath(version)
const source = join(import.meta.dirname, 'Facts.java')
const facts = parse<Facts>(
  execFileSync('java', ['-XX:TieredStopAtLevel=1', '-cp', classPath, source], { encoding: 'utf8', maxBuffer: 64 << 20 })
)
compareMessages(classPath)
update('apis.json', () => `${rowsText(merge('api', 'key', read('apis.json'), facts.apis))}\n`)
update('errors.json', () => `${rowsText(merge('error', 'code', read('errors.json'), facts.errors))}\n`)
update('enums.json', () => compareRecordTypes(facts))
update('features.json', () => compareFeatures(facts))
for (const [kind, settings] of Object.entries(facts.configs))
  update(`configs/${kind}.json`, () => compareSettings(kind, settings))
console.log(`${differences} differences from Kafka ${version}`)
