// Finds the schemas that restored records use but the cluster's registry does not have. If the registry has every saved
// schema, no record is decoded.
//
// Binary data can start with the magic zero byte by chance. A key or value therefore counts as using a schema only if
// the backup has that id, and either the id belongs to the topic's subject or the bytes decode with the schema.
import { SCHEMAS_TOPIC } from '@odradek/base'
import { decodeRecords, type RecordBatch } from '@odradek/protocol'
import { State, splitSubject, type Version } from '@odradek/registry-server/log'
import type { SchemaType } from '@odradek/schema-registry'
import type { CompiledSchema, compileSchema } from '@odradek/schema-registry/internal'
import {
  hasSchemaId,
  readSchemaId,
  type SchemaId,
  unframe,
  withSchemaIdHeader
} from '@odradek/schema-registry/wire-format'
import { findTopic, type Manifest, savedLogs } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'
import type { Job } from '../../job.ts'
import type { Inputs } from '../plan/context.ts'
import { leftOutTopics } from '../plan/history.ts'
import { wholeLog } from '../plan/roll-forward.ts'
import {
  findMissingVersions,
  listReferences,
  listVersions,
  type Registry,
  type SchemaScan,
  type SchemaUse
} from '../plan/schemas.ts'
import { ANY_SIZE } from '../plan/selection.ts'
import type { Layout } from '../plan/targets.ts'
import { readLogs } from './evidence.ts'
import { readLiveRegistry, readSavedRegistry } from './registry.ts'

type Part = 'key' | 'value'
type SavedRegistry = Registry & { readonly isIntact: boolean }

const PARTS: readonly Part[] = ['key', 'value']
/** The limit for each schema id in the keys or values of a topic. */
const DECODE_ATTEMPTS_MAX = 100
const UNSAVED = { settingKeys: [], endOffset: 0, isIntact: false }

/** Reads the registries, and returns a finder for each topic whose records have to be searched. */
export async function prepareSchemaScan(job: Job, inputs: Inputs, { targets, mergedRegistry }: Layout) {
  const saved = new Map<Manifest | undefined, SavedRegistry>()
  for (const manifest of new Set([
    mergedRegistry,
    ...targets.flatMap(({ source }) => [source.manifest, source.earlier])
  ])) {
    const topic = findTopic(manifest, SCHEMAS_TOPIC)
    const omitted = manifest && leftOutTopics(manifest).find(({ name }) => name === SCHEMAS_TOPIC)
    if (topic !== undefined) {
      saved.set(
        manifest,
        await readSavedRegistry(job.archive, wholeLog({ ...savedLogs(topic)[0], cutOffset: Infinity }))
      )
    } else if (omitted !== undefined && omitted.topicId !== inputs.cluster.topicIds.get(SCHEMAS_TOPIC)) {
      saved.set(manifest, { ...UNSAVED, state: new State() })
    }
  }

  const restored = targets.find(({ name }) => name === SCHEMAS_TOPIC)
  let current: SchemaScan['current']
  if (restored !== undefined) {
    const [log] = await readLogs(job.archive, inputs, restored)
    current = await readSavedRegistry(job.archive, log, restored.source.asOfMs)
  } else if (saved.size > 0) {
    current = await readLiveRegistry(job)
  }

  const isLacking = (version: Version, { state }: Registry): boolean =>
    current === undefined || findMissingVersions(version, { saved: state, current: current.state })?.length !== 0
  const differing = [...saved.values()].filter(
    (registry) => !registry.isIntact || listVersions(registry.state).some((version) => isLacking(version, registry))
  )

  const finders = new Map<string, SchemaFinder>()
  for (const { source } of targets) {
    const registries = [source.manifest, source.earlier].flatMap((manifest) => saved.get(manifest) ?? [])
    if (!registries.some((registry) => differing.includes(registry))) continue
    // Import lazily, because the schema parsers are slow to load.
    const { compileSchema: compile } = await import('@odradek/schema-registry/internal')
    finders.set(source.topic.name, new SchemaFinder(source.topic.name, registries, compile))
  }

  const finish = (): SchemaScan => {
    const uses = [...finders.values()]
      .flatMap((each) => each.uses)
      .filter((use) => isLacking(use.version, use.registry))
    return { current, merged: saved.get(mergedRegistry), uses }
  }
  return { finders, finish }
}

export class SchemaFinder {
  readonly uses: SchemaUse[] = []
  readonly findings: Finding[] = []
  readonly #topic: string
  readonly #registries: readonly { readonly registry: SavedRegistry; readonly contexts: readonly string[] }[]
  readonly #compile: typeof compileSchema
  readonly #compiled = new Map<Version, CompiledSchema>()
  readonly #attempts = { key: new Map<SchemaId, number>(), value: new Map<SchemaId, number>() }

  constructor(topic: string, registries: readonly SavedRegistry[], compile: typeof compileSchema) {
    this.#topic = topic
    this.#registries = registries.map((registry) => ({ registry, contexts: registry.state.contexts() }))
    this.#compile = compile
  }

  add(batch: RecordBatch, endOffset: number): void {
    if (batch.isControl || batch.baseOffset >= endOffset) return

    for (const record of decodeRecords(batch, ANY_SIZE)) {
      for (const part of PARTS) {
        const bytes = record[part] && withSchemaIdHeader(record[part], record.headers, part)
        if (bytes !== null && record.offset < endOffset && hasSchemaId(bytes)) this.#inspect(bytes, part)
      }
    }
  }

  #inspect(bytes: Buffer, part: Part): void {
    const id = readSchemaId(bytes)
    const attempts = this.#attempts[part].get(id) ?? 0
    if (id === 0 || attempts >= DECODE_ATTEMPTS_MAX) return

    const topic = this.#topic
    const candidates = this.#registries.flatMap(({ registry, contexts }) => {
      const { state } = registry
      const versions = typeof id === 'string' ? state.byGuid(id) : contexts.flatMap((each) => state.byId(each, id))
      return versions.map((version) => ({ topic, version, registry }))
    })
    if (candidates.length === 0) {
      const mayBeLost = !this.#registries[0].registry.isIntact
      if (mayBeLost) this.findings[0] ??= { code: 'SCHEMAS_NOT_RESTORED', subject: topic, cause: 'unsaved' }
      return
    }

    const use =
      candidates.find(({ version }) => splitSubject(version.subject).name === `${topic}-${part}`) ??
      candidates.find((candidate) => typeof id === 'string' || this.#canDecode(candidate, bytes))
    this.#attempts[part].set(id, use === undefined ? attempts + 1 : Infinity)
    if (use !== undefined) this.uses.push(use)
  }

  #canDecode({ version, registry }: SchemaUse, bytes: Buffer): boolean {
    const imports = Array.from(listReferences(registry.state, version), ([{ schema }, name]) => ({ name, schema }))
    const schemaType = (version.schemaType ?? 'AVRO') as SchemaType
    try {
      const compiled = this.#compiled.get(version) ?? this.#compile({ schemaType, schema: version.schema, imports })
      this.#compiled.set(version, compiled)
      // A JSON serializer does not have to validate.
      if (schemaType === 'JSON') JSON.parse(String(unframe(bytes).payload))
      else compiled.decode(unframe(bytes).payload)
      return true
    } catch {
      // A schema that does not compile cannot rule the bytes out.
      return !this.#compiled.has(version)
    }
  }
}
