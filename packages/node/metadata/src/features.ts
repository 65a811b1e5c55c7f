// Queries of the feature tables for the controller: names, supported ranges, dependencies, and whether a downgrade of
// metadata.version loses data. The protocol package has the tables.
import {
  type FeatureDefinition,
  featureDefinitions,
  latestProductionMetadataVersion,
  METADATA_VERSION_FEATURE,
  metadataVersions,
  minimumMetadataVersion
} from '@odradek/protocol'

export const KRAFT_VERSION_FEATURE = 'kraft.version'
export const ELR_FEATURE = 'eligible.leader.replicas.version'
/** The first metadata.version (4.4-IV1) with subnets as hosts of ACLs. */
export const CIDR_ACL_LEVEL = 32
/** The first metadata.version (4.4-IV2) with UnregisterControllerRecord. */
export const CONTROLLER_UNREGISTRATION_LEVEL = 33

export interface SupportedRange {
  readonly minVersion: number
  readonly maxVersion: number
}

const latestTestingMetadataVersion = metadataVersions[metadataVersions.length - 1]

/**
 * The features that a node of this release registers with; `unstable` is the setting unstable.feature.versions.enable.
 */
export function supportedFeatures(unstable = false): ReadonlyMap<string, SupportedRange> {
  const maxVersion = (unstable ? latestTestingMetadataVersion : latestProductionMetadataVersion).level
  const features = new Map<string, SupportedRange>([
    [METADATA_VERSION_FEATURE, { minVersion: minimumMetadataVersion.level, maxVersion }]
  ])
  for (const feature of featureDefinitions) {
    features.set(feature.name, {
      minVersion: feature.minimumProduction,
      maxVersion: unstable ? feature.latestTesting : feature.latestProduction
    })
  }
  return features
}

export const validMetadataVersions: SupportedRange = {
  minVersion: minimumMetadataVersion.level,
  maxVersion: latestTestingMetadataVersion.level
}

/** Returns whether the records differ between two levels, in either direction. */
export function isMetadataChanged(from: number, to: number): boolean {
  const [low, high] = from < to ? [from, to] : [to, from]
  return metadataVersions.some((version) => version.level > low && version.level <= high && version.didMetadataChange)
}

export function featureDefinition(name: string): FeatureDefinition | undefined {
  return featureDefinitions.find((feature) => feature.name === name)
}

/** The error in `level` of a feature together with the `proposed` levels of all features, or undefined. */
export function featureDependencyProblem(
  name: string,
  level: number,
  proposed: ReadonlyMap<string, number>
): string | undefined {
  const feature = featureDefinition(name)
  if (feature === undefined) return `Feature ${name} not found.`
  const definition = feature.levels.find((entry) => entry.level === level)
  if (definition === undefined) return `No feature:${name} with feature level ${level}`
  if (level >= 1 && (proposed.get(METADATA_VERSION_FEATURE) ?? 0) < minimumMetadataVersion.level) {
    return `${name} could not be set to ${level} because it depends on metadata.version=${minimumMetadataVersion.level} (${minimumMetadataVersion.name})`
  }
  for (const [dependency, required] of Object.entries(definition.dependencies)) {
    if ((proposed.get(dependency) ?? -1) < required)
      return `${name} could not be set to ${level} because it depends on ${dependency} level ${required}`
  }
  return undefined
}
