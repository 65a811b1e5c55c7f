// Validates a write request and computes its changes without applying them. Each operation of a multi sees the earlier
// operations through a draft overlay on the tree.
import { type AclEntry, type Identity, isAllowed, normalizeAcl } from './acl.ts'
import { CreateFlag, OpCode, Permission, ZkError, type ZkErrorCode } from './codes.ts'
import { aclBytes, type DataTree } from './data-tree.ts'
import { MultiSteps, PATH_DEPTH_MAX, PATH_LENGTH_MAX } from './limits.ts'
import { type Change, type CreateNode, copyBytes, type NodeKind } from './transactions.ts'
import type { CreateRequest, WriteRequest } from './write-requests.ts'
import { isValidPath, parentZnode, SYSTEM_PATHS } from './znode-path.ts'

/** The facts about a znode that decisions depend on. */
export interface NodeFacts {
  readonly acl: readonly AclEntry[]
  readonly data?: Buffer | null
  readonly version: number
  readonly aclVersion: number
  readonly creations: number
  readonly kind: NodeKind
  readonly children: { readonly size: number } | undefined
}

export type FindNode = (path: string) => NodeFacts | undefined

export interface Requester {
  readonly identities: readonly Identity[]
  /** Znodes with a time to live are allowed (`extendedTypesEnabled`). */
  readonly hasExtendedTypes: boolean
  /** The tree, or the requester's quota of it, is full. Only changes that need no additional memory are allowed. */
  readonly isTreeFull?: boolean
}

/** A TTL in milliseconds is limited to 40 bits. */
const TTL_MAX_MS = 2 ** 40 - 1
const ANY_VERSION = -1
const ACL_BYTES_PER_STEP = 256

export function prepareChange(find: FindNode, request: WriteRequest, requester: Requester): Change | ZkErrorCode {
  if (request.type === 'create') return prepareCreate(find, request, requester)
  if (request.type === 'delete') return prepareDelete(find, request, requester)
  const { path } = request
  if (!isValidPath(path)) return ZkError.badArguments
  const { identities } = requester
  const acl = request.type === 'setAcl' ? normalizeAcl(request.acl, identities) : []
  if (typeof acl === 'number') return acl
  const node = find(path)
  if (node === undefined) return ZkError.noNode
  const permission = { setData: Permission.write, setAcl: Permission.admin, check: Permission.read }[request.type]
  if (!isAllowed(node.acl, permission, identities)) return ZkError.noAuth
  const version = request.type === 'setAcl' ? node.aclVersion : node.version
  if (request.version !== ANY_VERSION && request.version !== version) return ZkError.badVersion
  if (request.type === 'check') return { type: 'check', path }
  const grows =
    request.type === 'setAcl'
      ? aclBytes(acl) > aclBytes(node.acl)
      : (request.data?.length ?? 0) > (node.data?.length ?? 0)
  if (grows && requester.isTreeFull) return ZkError.quotaExceeded
  const next = (version + 1) | 0
  if (request.type === 'setAcl') return { type: 'setAcl', path, acl, version: next }
  return { type: 'setData', path, data: copyBytes(request.data), version: next }
}

function prepareCreate(
  find: FindNode,
  request: CreateRequest,
  { identities, hasExtendedTypes, isTreeFull }: Requester
): CreateNode | ZkErrorCode {
  const { opCode, flags, ttlMs } = request
  if (flags < CreateFlag.persistent || flags > CreateFlag.ttlSequential) return ZkError.badArguments
  const isTtl = flags >= CreateFlag.ttl
  if (isTtl && !hasExtendedTypes) return ZkError.unimplemented
  if (isTtl ? !(ttlMs > 0 && ttlMs <= TTL_MAX_MS) : ttlMs >= 0) return ZkError.badArguments
  if (!request.path.startsWith('/')) return ZkError.badArguments
  if (request.path.length > PATH_LENGTH_MAX || request.path.split('/').length > PATH_DEPTH_MAX + 1)
    return ZkError.badArguments
  const acl = normalizeAcl(request.acl, identities)
  if (typeof acl === 'number') return acl
  const parent = find(parentZnode(request.path))
  if (parent === undefined) return ZkError.noNode
  if (!isAllowed(parent.acl, Permission.create, identities)) return ZkError.noAuth
  const isSequential =
    flags === CreateFlag.persistentSequential ||
    flags === CreateFlag.ephemeralSequential ||
    flags === CreateFlag.ttlSequential
  const path = isSequential ? request.path + String(parent.creations).padStart(10, '0') : request.path
  if (!isValidPath(path)) return ZkError.badArguments
  if (find(path) !== undefined) return ZkError.nodeExists
  if (parent.kind === 'ephemeral') return ZkError.noChildrenForEphemerals
  if (isTreeFull) return ZkError.quotaExceeded
  const isEphemeral = flags === CreateFlag.ephemeral || flags === CreateFlag.ephemeralSequential
  const kind =
    opCode === OpCode.createContainer ? 'container' : isTtl ? 'ttl' : isEphemeral ? 'ephemeral' : 'persistent'
  return { type: 'create', path, data: copyBytes(request.data), acl, kind, ttlMs: isTtl ? ttlMs : 0 }
}

function prepareDelete(
  find: FindNode,
  { path, version }: Extract<WriteRequest, { type: 'delete' }>,
  { identities }: Requester
): Change | ZkErrorCode {
  if (!path.startsWith('/') || SYSTEM_PATHS.has(path)) return ZkError.badArguments
  const parent = find(parentZnode(path))
  if (parent === undefined) return ZkError.noNode
  if (!isAllowed(parent.acl, Permission.delete, identities)) return ZkError.noAuth
  const node = find(path)
  if (node === undefined) return ZkError.noNode
  if (version !== ANY_VERSION && version !== node.version) return ZkError.badVersion
  if ((node.children?.size ?? 0) > 0) return ZkError.notEmpty
  return { type: 'delete', path }
}

/**
 * The changes of a multi, or one error for each part: 0 before the failed part, {@link ZkError.runtimeInconsistency}
 * after it.
 */
export function prepareMulti(
  tree: DataTree,
  parts: readonly WriteRequest[],
  requester: Requester
): Change[] | { errors: ZkErrorCode[] } {
  const draft = new Map<string, NodeFacts | undefined>()
  const find: FindNode = (path) => (draft.has(path) ? draft.get(path) : tree.nodes.get(path))
  const changes: Change[] = []
  const steps = new MultiSteps()
  for (const [index, part] of parts.entries()) {
    const checked = find(part.type === 'create' || part.type === 'delete' ? parentZnode(part.path) : part.path)
    steps.addPart()
    steps.add((checked?.acl.length ?? 0) + ('acl' in part ? part.acl.length * requester.identities.length : 0))
    const change = prepareChange(find, part, requester)
    if (typeof change === 'number') {
      return {
        errors: parts.map((_, other) =>
          other < index ? ZkError.ok : other === index ? change : ZkError.runtimeInconsistency
        )
      }
    }
    // An `auth` entry of a few bytes expands to all of the client's identities.
    if ('acl' in change) steps.add(Math.floor(aclBytes(change.acl) / ACL_BYTES_PER_STEP))
    applyToDraft(change, draft, find)
    changes.push(change)
  }
  return changes
}

/** Applies a change to the draft. */
function applyToDraft(change: Change, draft: Map<string, NodeFacts | undefined>, find: FindNode): void {
  if (change.type === 'createSession' || change.type === 'closeSession' || change.type === 'check') return
  const { path } = change
  if (change.type === 'create' || change.type === 'delete') {
    const parentPath = parentZnode(path)
    const parent = find(parentPath) as NodeFacts
    const created = change.type === 'create' ? 1 : 0
    const size = (parent.children?.size ?? 0) + (created === 1 ? 1 : -1)
    draft.set(parentPath, { ...copyFacts(parent), creations: parent.creations + created, children: { size } })
    const { acl, kind } = change.type === 'create' ? change : { acl: [], kind: 'persistent' as const }
    draft.set(
      path,
      created === 0 ? undefined : { acl, kind, version: 0, aclVersion: 0, creations: 0, children: undefined }
    )
    return
  }
  const facts = copyFacts(find(path) as NodeFacts)
  draft.set(
    path,
    change.type === 'setData'
      ? { ...facts, version: change.version }
      : { ...facts, acl: change.acl, aclVersion: change.version }
  )
}

function copyFacts({ data, acl, version, aclVersion, creations, kind, children }: NodeFacts): NodeFacts {
  return { data, acl, version, aclVersion, creations, kind, children }
}
