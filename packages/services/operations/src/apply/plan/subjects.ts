// Plans the schemas. The registry decides whether a schema exists and is compatible, so formatting is ignored.
import { counted, OdradekError } from '@odradek/base'
import { findSubjectGap } from '../../cluster/whole-lists.ts'
import { differenceLines, explainChangedMeanings, schemaLines } from '../../schema-difference.ts'
import { type DeclaredSubject, fieldPlace } from '../declarations.ts'
import { type Draft, operational, type Registry } from './draft.ts'

const SHOWN_LINES_MAX = 20

/** A 404 with another error code comes from a server that is not a registry. */
function unlessAbsent<T>(found: Promise<T>): Promise<T | undefined> {
  return found.catch((error) => {
    if (Math.floor(error.errorCode / 100) === 404) return undefined
    throw error
  })
}

export async function planSubjects(draft: Draft, subjects: readonly DeclaredSubject[]): Promise<void> {
  const { registry } = draft.clients
  if (subjects.length === 0) return
  if (registry === undefined) {
    return draft.refuse(
      subjects[0],
      `the subject ${subjects[0].name} needs a schema registry: specify one with --registry`
    )
  }

  /** The number of the version that this run adds, by subject. */
  const coming = new Map<string, number>()
  for (const subject of inOrderOfReferences(subjects.filter(({ isDeleted }) => !isDeleted))) {
    try {
      await planSubject(draft, subject, { registry, coming })
    } catch (error) {
      const cause = operational(error)
      draft.fail(
        { ...subject, place: fieldPlace(subject, 'schema') },
        `cannot check the subject ${subject.name}`,
        cause
      )
      if (cause.code === 'REGISTRY_UNREACHABLE') return
    }
  }

  const deleted = subjects.filter(({ isDeleted }) => isDeleted)
  await planDeletions(draft, subjects, registry).catch((error) => {
    draft.fail(deleted[0], 'cannot check the deletion of subjects', operational(error))
  })
}

function inOrderOfReferences(subjects: readonly DeclaredSubject[]): DeclaredSubject[] {
  const unvisited = new Map(subjects.map((subject) => [subject.name, subject]))

  const visit = (name: string): DeclaredSubject[] => {
    const subject = unvisited.get(name)
    if (subject === undefined) return []

    unvisited.delete(name)
    return [...subject.schema.references.flatMap((reference) => visit(reference.subject)), subject]
  }
  return subjects.flatMap(({ name }) => visit(name))
}

interface PlanContext {
  readonly registry: Registry
  readonly coming: Map<string, number>
}

async function planSubject(draft: Draft, subject: DeclaredSubject, planning: PlanContext): Promise<void> {
  const { registry, coming } = planning
  const { name, schema, level, isNormalized: normalize } = subject
  const latest = await unlessAbsent(registry.getVersion(name, 'latest'))

  const awaited = await findAwaitedReference(draft, subject, planning)
  const canBeKnown = latest !== undefined && awaited === undefined
  const known = canBeKnown ? await unlessAbsent(registry.lookup(name, schema, { normalize })) : undefined
  if (known !== undefined && known.version !== latest?.version) {
    const text = `this schema is version ${known.version}, and version ${latest?.version} stays the latest`
    draft.notes.push({ kind: 'subject', name, text })
  }

  // Store a declared level on the subject, so that changing the global level does not affect it.
  const presentLevel = level && (await registry.compatibilityLevel(name))
  const ownLevel = await registry.compatibilityLevel(name, { defaultToGlobal: false })
  const hasUndeclaredLevel = level === undefined && ownLevel !== undefined
  const resetsLevel = hasUndeclaredLevel && draft.isComplete && !subject.isFromSerde
  if (hasUndeclaredLevel && !resetsLevel && !draft.isPartial) {
    draft.notes.push({ kind: 'subject', name, text: `keeps compatibilityLevel=${ownLevel}, which no file declares` })
  }
  const newLevel = level === ownLevel ? undefined : level
  const details =
    newLevel === undefined ? [] : [`compatibilityLevel: ${ownLevel ?? `default ${presentLevel}`} -> ${level}`]
  if (resetsLevel) details.push(`compatibilityLevel: ${ownLevel} -> default`)
  const next = known === undefined ? await findNextVersion(registry, name) : undefined
  if (latest === undefined) details.unshift(`${schema.schemaType} schema${next === 1 ? '' : `, as version ${next}`}`)
  else if (known === undefined) details.push(`version ${next}`, ...describeDifference(latest, schema))

  const action = latest === undefined ? 'create' : 'change'
  if (details.length === 0 || !draft.add({ action, kind: 'subject', details }, subject)) return

  if (next !== undefined) {
    coming.set(name, next)
    const otherLevel = resetsLevel ? 'default' : level === presentLevel ? undefined : level
    if (awaited === undefined) await checkSchema(draft, subject, { registry, newLevel: latest && otherLevel })
    else draft.notes.push({ kind: 'subject', name, text: `it can be tested only when ${awaited} is registered` })
  }

  draft.step('schemas', async (report) => {
    if (resetsLevel) {
      await report.attempt(subject, `reset the compatibility of ${name}`, () =>
        unlessAbsent(registry.deleteConfig(name))
      )
    }
    if (newLevel !== undefined) {
      const what = `set the compatibility of ${name} to ${newLevel}`
      await report.attempt(subject, what, () => registry.setCompatibilityLevel(name, { level: newLevel }))
    }
    if (known === undefined && report.failures.length === 0) {
      await report.attempt(subject, `register the schema of ${name}`, async () => {
        const changes = awaited === undefined ? [] : await registry.listChangedMeanings(name, schema, { normalize })
        if (changes.length > 0) throw new OdradekError('SCHEMA_INVALID', explainChangedMeanings(changes))
        await registry.register(name, schema, { normalize })
      })
    }
  })
}

/** A deleted version keeps its number. */
async function findNextVersion(registry: Registry, name: string): Promise<number> {
  return ((await unlessAbsent(registry.versions(name, { deleted: true })))?.at(-1) ?? 0) + 1
}

/**
 * Returns a referenced subject whose version is not registered yet. Adds a problem if this run will not register it.
 */
async function findAwaitedReference(draft: Draft, subject: DeclaredSubject, { registry, coming }: PlanContext) {
  let awaited: string | undefined

  for (const { subject: name, version } of subject.schema.references) {
    if ((await unlessAbsent(registry.getVersion(name, version))) !== undefined) continue

    awaited = name
    if (coming.get(name) !== version) {
      const text = `the subject ${subject.name} refers to version ${version} of ${name}, which the registry lacks`
      const advice = coming.has(name) ? `: this run registers version ${coming.get(name)}` : ''
      draft.refuse(subject, text + advice, 'references')
    }
  }
  return awaited
}

/** A registry checks a schema only against the subject's current compatibility level. */
async function checkSchema(
  draft: Draft,
  subject: DeclaredSubject,
  { registry, newLevel }: { readonly registry: Registry; readonly newLevel: string | undefined }
): Promise<void> {
  const { name, schema, isNormalized: normalize } = subject
  const result = await unlessAbsent(registry.checkCompatibility(name, schema, { version: 'all', normalize }))
  if (newLevel === 'NONE') return

  if (newLevel !== undefined) {
    const advice = 'apply the level with the current schema first'
    draft.refuse(subject, `the new schema of ${name} cannot be tested by a new level: ${advice}`, 'compatibilityLevel')
  } else if (result?.isCompatible === false) {
    // Foreign text: Confluent's API mixes the old schema and its options into the list of messages.
    const reasons = result.messages.filter((message) => !/^\{(oldSchema|validateFields)/.test(message))
    draft.refuse(subject, `the schema of ${name} is not compatible: ${reasons.join('; ')}`, 'schema')
  } else {
    const changes = await registry.listChangedMeanings(name, schema, { normalize })
    if (changes.length > 0)
      draft.refuse(subject, `the schema of ${name} is not compatible: ${explainChangedMeanings(changes)}`, 'schema')
  }
}

function describeDifference(...schemas: [DeclaredSubject['schema'], DeclaredSubject['schema']]): string[] {
  const [before, after] = schemas.map(schemaLines)
  const lines = differenceLines(before, after).flatMap(({ mark, text }) =>
    mark === ' ' ? [] : `${mark} ${text.trim()}`
  )

  const hiddenCount = lines.length - SHOWN_LINES_MAX
  return hiddenCount > 0 ? [...lines.slice(0, SHOWN_LINES_MAX), `and ${counted(hiddenCount, 'more line')}`] : lines
}

/** A registry does not delete a subject that is still referenced, so referring subjects are deleted first. */
async function planDeletions(draft: Draft, declared: readonly DeclaredSubject[], registry: Registry): Promise<void> {
  const subjects = declared.filter(({ isDeleted }) => isDeleted)
  const names = subjects.length === 0 ? [] : await registry.subjects()
  const present = subjects.filter(({ name }) => names.includes(name))
  for (const subject of subjects.filter((each) => !present.includes(each)))
    await requireAbsent(draft, subject, registry)

  const references = new Map<string, DeclaredSubject['schema']['references']>()
  for (const name of present.length === 0 || draft.onlyMissing ? [] : names) {
    // Another run may delete a subject after it was listed.
    const numbers = (await unlessAbsent(registry.versions(name))) ?? []
    const versions = await Promise.all(numbers.map((one) => unlessAbsent(registry.getVersion(name, one))))
    references.set(
      name,
      versions.flatMap((version) => version?.references ?? [])
    )
  }

  const stored = present.map((one) => ({
    ...one,
    schema: { ...one.schema, references: references.get(one.name) ?? [] }
  }))
  const kept = [...references].filter(([name]) => !present.some((subject) => subject.name === name))
  for (const { name, schema, isDeleted } of declared) {
    if (!isDeleted && !draft.onlyMissing) kept.push([name, schema.references])
  }

  const gap = references.size === 0 ? undefined : await findSubjectGap(draft.clients.admin, registry)
  for (const { name } of gap === undefined ? [] : present) {
    const text = 'a hidden subject may refer to it, and then the registry refuses the deletion only in the run'
    draft.notes.push({ kind: 'subject', name, text })
  }

  for (const subject of inOrderOfReferences(stored).reverse()) {
    const [referring] = kept.find(([, all]) => all.some((one) => one.subject === subject.name)) ?? []
    if (referring === undefined) await planDeletion(draft, subject, registry)
    else draft.refuse(subject, `cannot delete the subject ${subject.name}: ${referring} refers to it`)
  }
}

/** The subject list omits subjects that the user may not see, so only a 404 proves that a subject is deleted. */
async function requireAbsent(draft: Draft, subject: DeclaredSubject, registry: Registry): Promise<void> {
  const what = `cannot delete the subject ${subject.name}`
  const found = await unlessAbsent(registry.versions(subject.name)).catch(operational)

  if (found instanceof Error) draft.fail(subject, what, found)
  else if (found !== undefined) draft.refuse(subject, `${what}: the registry does not list it, so it may be an alias`)
}

/** The deletion is soft, so that records with these schemas stay readable. */
async function planDeletion(draft: Draft, subject: DeclaredSubject, registry: Registry): Promise<void> {
  const { name } = subject
  const versions = await unlessAbsent(registry.versions(name))
  if (versions === undefined) return

  const details = [`with ${counted(versions.length, 'version')}`]
  if (!draft.add({ action: 'delete', kind: 'subject', details }, subject)) return

  draft.step('deletions', (report) =>
    report.attempt(subject, `delete the subject ${name}`, () => unlessAbsent(registry.deleteSubject(name)))
  )
}
