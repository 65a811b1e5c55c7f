// The voters of the quorum. A voter is identified by its node id and the id of its metadata directory (KIP-853): the
// same node with a new disk is another voter. Static quorums (controller.quorum.voters) have no directory ids, and
// there the zero id matches any directory.
import { isLocalOnly, OdradekError, type Uuid, ZERO_UUID } from '@odradek/base'
import type { VotersRecord } from '@odradek/protocol'

export interface VoterEndpoint {
  readonly name: string
  readonly host: string
  readonly port: number
}

export interface Voter {
  readonly id: number
  readonly directoryId: Uuid
  readonly endpoints: readonly VoterEndpoint[]
  readonly minSupportedVersion: number
  readonly maxSupportedVersion: number
}

/** The values of kraft.version that this node supports. */
export const SUPPORTED_KRAFT_VERSIONS = { minSupportedVersion: 0, maxSupportedVersion: 1 } as const

/** kraft.version and the voters, with the offset from which they apply. */
export interface QuorumMembership {
  readonly kraftVersion: number
  readonly voters: readonly Voter[]
}

export interface MembershipEntry {
  /**
   * The offset of the batch that defines this voter set, or of the last batch in the snapshot that contains it. -1 if
   * the log does not define a voter set yet.
   */
  readonly offset: number
  readonly membership: QuorumMembership
  /** The voters before this definition. */
  readonly votersBefore?: readonly Voter[]
}

export interface NodeKey {
  readonly id: number
  readonly directoryId: Uuid
}

export function voterKey({ id, directoryId }: NodeKey): NodeKey {
  return { id, directoryId }
}

export function isVoter(voters: readonly NodeKey[], node: NodeKey): boolean {
  return voters.some(
    (voter) => voter.id === node.id && (voter.directoryId === ZERO_UUID || voter.directoryId === node.directoryId)
  )
}

/** `endpoints` are the current addresses of `node`; undefined means those in its entry. */
export function describeVoter(
  node: NodeKey,
  endpoints: readonly VoterEndpoint[] | undefined,
  voters: readonly Voter[]
): Voter {
  return {
    id: node.id,
    directoryId: node.directoryId,
    endpoints: endpoints ?? voters.find((voter) => isVoter([voter], node))?.endpoints ?? [],
    ...SUPPORTED_KRAFT_VERSIONS
  }
}

/** The voters with the current details of `voter`; undefined when nothing changes, or when it is not a voter. */
export function updateVoter(voters: readonly Voter[], voter: Voter): readonly Voter[] | undefined {
  const known = voters.find((other) => isVoter([other], voter))
  if (known === undefined || describes(known, voter)) return undefined
  return voters.map((other) => (other === known ? voter : other))
}

function describes(known: Voter, voter: Voter): boolean {
  const sorted = ({ endpoints }: Voter): string =>
    JSON.stringify(
      endpoints.map(({ name, host, port }) => [name, host, port]).sort(([a], [b]) => (String(a) < String(b) ? -1 : 1))
    )
  return (
    known.directoryId === voter.directoryId &&
    known.minSupportedVersion === voter.minSupportedVersion &&
    known.maxSupportedVersion === voter.maxSupportedVersion &&
    sorted(known) === sorted(voter)
  )
}

/**
 * Returns the membership that a new leader of a dynamic quorum must write: all voters if only formatting has defined
 * them, or the leader's own new endpoints. Undefined if nothing has to be written.
 */
export function unwrittenMembership(
  { offset, membership }: MembershipEntry,
  leader: NodeKey,
  endpoints: readonly VoterEndpoint[] | undefined
): QuorumMembership | undefined {
  const { kraftVersion, voters } = membership
  if (kraftVersion === 0) return undefined
  const updated = updateVoter(voters, describeVoter(leader, endpoints, voters))
  if (updated !== undefined) return { kraftVersion, voters: updated }
  return offset < 0 ? membership : undefined
}

export function majority(voters: readonly Voter[]): number {
  return Math.floor(voters.length / 2) + 1
}

/** Fails startup if this node could never find a leader. */
export function requireReachableQuorum(
  voters: readonly Voter[],
  node: NodeKey,
  isConnected: boolean,
  hasBootstrapServers: boolean
): void {
  if (voters.length === 0 && !hasBootstrapServers) {
    throw new OdradekError(
      'QUORUM_UNSUPPORTED',
      'The metadata quorum has no voters that this node knows of. ' +
        'Format the storage with --standalone, or list the controllers in controller.quorum.bootstrap.servers or controller.quorum.voters.'
    )
  }

  if (voters.length !== 1 || isVoter(voters, node)) {
    if (isConnected || voters.length === 1) return
    const ids = voters.map((voter) => voter.id).join(', ')
    throw new OdradekError(
      'QUORUM_UNSUPPORTED',
      `The metadata quorum has the voters ${ids}, and this node was started without a way to reach them.`
    )
  }

  const [{ id, directoryId }] = voters
  if (id === node.id || !isConnected) {
    throw new OdradekError(
      'QUORUM_UNSUPPORTED',
      `The only voter of the metadata quorum is node ${id} in directory ${directoryId}, but this is node ${node.id} in directory ${node.directoryId}. ` +
        "Start the node with the voter's node.id and metadata.log.dir." +
        (id === node.id
          ? ` If this is that directory, and it was formatted again, set directory.id=${directoryId} in its meta.properties.`
          : '')
    )
  }
}

export function votersFromRecord(record: VotersRecord): Voter[] {
  return record.voters.map(({ voterId, voterDirectoryId, endpoints, kRaftVersionFeature }) => ({
    id: voterId,
    directoryId: voterDirectoryId,
    endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
    minSupportedVersion: kRaftVersionFeature.minSupportedVersion,
    maxSupportedVersion: kRaftVersionFeature.maxSupportedVersion
  }))
}

export function votersToRecord(voters: readonly Voter[]): VotersRecord {
  return {
    version: 0,
    voters: voters.map(({ id, directoryId, endpoints, minSupportedVersion, maxSupportedVersion }) => ({
      voterId: id,
      voterDirectoryId: directoryId,
      endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
      kRaftVersionFeature: { minSupportedVersion, maxSupportedVersion }
    }))
  }
}

export function endpointsIn(voters: readonly Voter[], id: number): readonly VoterEndpoint[] {
  return voters.find((voter) => voter.id === id)?.endpoints ?? []
}

/**
 * A leader that announces `localhost` would make its followers connect to themselves, so the address in the voter set
 * takes precedence.
 */
export function usableEndpoints(
  voters: readonly Voter[],
  id: number,
  announced: readonly VoterEndpoint[]
): readonly VoterEndpoint[] {
  const known = endpointsIn(voters, id)
  const isLocal = ({ host }: VoterEndpoint): boolean => isLocalOnly(host)
  return announced.length === 0 || (announced.every(isLocal) && !known.every(isLocal)) ? known : announced
}
