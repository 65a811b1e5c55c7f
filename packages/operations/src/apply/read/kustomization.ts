// Decides whether a kustomization can change a declared resource. If it cannot, its folder is applied as plain files.
import { basename, dirname, join, normalize, sep } from 'node:path'
import type { Problem } from '../declarations.ts'
import type { Field } from './field.ts'

/** These fields change nothing that reaches Kafka. Any other field, including an unknown one, might. */
const NEUTRAL_FIELDS = [
  'apiVersion',
  'kind',
  'metadata',
  'resources',
  'bases',
  'namespace',
  'labels',
  'commonLabels',
  'images',
  'replicas',
  'configMapGenerator',
  'generatorOptions',
  'sortOptions',
  'buildMetadata',
  'crds',
  'openapi',
  'configurations'
]
const RELEVANT_KINDS = ['KafkaTopic', 'KafkaUser', 'KafkaConnector', 'SchemaRegistrySubject', 'Secret']

export const isKustomizationFile = (file: string): boolean => /^kustomization(\.ya?ml)?$/i.test(basename(file))

/** Kustomize does not require `apiVersion` and `kind`. Flux has an unrelated resource with the same kind. */
export function isKustomization(document: Field): boolean {
  const apiVersion = document.get('apiVersion').text()
  return apiVersion?.startsWith('kustomize.config.k8s.io/') ?? isKustomizationFile(document.place.file)
}

/** Returns the name of the first field that can change a declared resource. */
export function findTransformer(kustomization: Field, all: readonly Field[]): string | undefined {
  const hasEffect = ([name, field]: [string, Field]): boolean => {
    if (NEUTRAL_FIELDS.includes(name) || field.isAbsent) return false
    if (name.startsWith('patches')) return field.items().some((patch) => isRelevantPatch(patch, all))
    if (name === 'commonAnnotations')
      return field
        .entries()
        .keys()
        .some((key) => /odradek|strimzi|jikkou/.test(key))

    // A generated Secret is reported as missing if a user needs it, but an overridden one would go unnoticed.
    if (name === 'secretGenerator')
      return field.items().some((item) => /merge|replace/.test(item.get('behavior').text() ?? ''))
    return !field.isList || field.items().length > 0
  }
  return kustomization.entries().entries().find(hasEffect)?.[0]
}

function isRelevantPatch(patch: Field, all: readonly Field[]): boolean {
  const source = (patch.isMap ? (patch.get('path').text() ?? patch.get('patch').text()) : patch.text()) ?? ''
  const path = join(dirname(patch.place.file), source)
  const inFile = all.filter(({ place }) => normalize(place.file) === path).map((each) => each.get('kind').text())
  const inline = Array.from(source.matchAll(/^kind: *(\S+)/gm), ([, kind]) => kind)
  const target = patch.get('target')
  const kinds = target.isAbsent ? [...inFile, ...inline] : [target.get('kind').text()]

  // The kind of a target can be a regular expression.
  return kinds.length === 0 || kinds.some((kind = '') => !/^\w+$/.test(kind) || RELEVANT_KINDS.includes(kind))
}

/** Lists the entries of `resources` that are not part of the input, such as a base in another folder. */
export function listUnreadResources(kustomization: Field, files: readonly string[]): Problem[] {
  return ['resources', 'bases']
    .flatMap((name) => kustomization.get(name).items())
    .flatMap((item) => {
      const path = join(dirname(item.place.file), item.text() ?? '', sep)
      if (files.some((file) => join(file, sep).startsWith(path))) return []
      return {
        place: item.place,
        text: `${item.text()} is not part of the input: pass it too, or apply the output of kubectl kustomize`
      }
    })
}
