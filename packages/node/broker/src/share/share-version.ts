import type { ClusterView } from '../cluster/cluster-view.ts'

/** Share groups exist from share.version 1 on. */
export function hasShareGroups({ image }: Pick<ClusterView, 'image'>): boolean {
  return (image.featureLevels.get('share.version') ?? 0) > 0
}

export const NO_SHARE_GROUPS = 'The cluster has share.version 0: upgrade the feature with kafka-features.'
