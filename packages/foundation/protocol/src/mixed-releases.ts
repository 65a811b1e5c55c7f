// The releases of Odradek whose nodes and workers may share a cluster with this one.

export const OLDEST_MIXED_RELEASE = '0.12'

/** False for anything that is not the version of such a release, such as `Apache Kafka` or `unknown`. */
export function isTooOldToMix(version: string): boolean {
  return /^0\.(\d|1[01])\./.test(version)
}

/** Takes the name and version that a connection has sent in ApiVersions. Returns the version if it is too old. */
export function findTooOldRelease(
  software: { readonly name: string; readonly version: string } | undefined
): string | undefined {
  return software?.name === 'odradek' && isTooOldToMix(software.version) ? software.version : undefined
}

export function describeTooOldNode({ id, version }: { readonly id: number; readonly version: string }): string {
  const problem = `Node ${id} runs Odradek ${version}, but this release can be mixed only with ${OLDEST_MIXED_RELEASE} or later`
  return `${problem}. Upgrade the cluster to ${OLDEST_MIXED_RELEASE} first, or stop all older nodes before you start an upgraded one.`
}
