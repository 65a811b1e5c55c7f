// Parts of responses that several operations share.

import type { ZkErrorCode } from './codes.ts'
import type { Znode } from './data-tree.ts'
import type { JuteWriter } from './jute.ts'

/** The response to a request, without the header. */
export interface Outcome {
  readonly error: ZkErrorCode
  /**
   * The last transaction that the response depends on: it is sent when that is committed. Unchanged znodes can
   * therefore be read while changes of others wait for the disk.
   */
  readonly afterZxid: number
  readonly body?: (writer: JuteWriter) => void
}

/** The znode's stat in the format for clients. */
export function writeStat(writer: JuteWriter, node: Znode): void {
  const childCount = node.children?.size ?? 0
  writer.int64(node.createdZxid).int64(node.modifiedZxid).int64(node.createdMs).int64(node.modifiedMs)
  writer.int32(node.version)
  // the number of changes of the children: all creations, and one deletion for each missing child
  writer.int32(node.creations * 2 - childCount)
  writer.int32(node.aclVersion).int64(node.owner)
  writer
    .int32(node.data?.length ?? 0)
    .int32(childCount)
    .int64(node.childrenZxid)
}
