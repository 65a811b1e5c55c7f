// Parts of responses that several operations share.

import type { ZkErrorCode } from './codes.ts'
import type { Znode } from './data-tree.ts'
import type { JuteWriter } from './jute.ts'

/** The response to a request, without the header. */
export interface Outcome {
  readonly error: ZkErrorCode
  /**
   * The last transaction that the response depends on. The response is sent once that transaction is committed, so
   * unchanged znodes can be read while changes to other znodes wait for the disk.
   */
  readonly afterZxid: number
  readonly body?: (writer: JuteWriter) => void
}

/** Writes the znode's stat in the wire format. */
export function writeStat(writer: JuteWriter, node: Znode): void {
  const childCount = node.children?.size ?? 0
  writer.int64(node.createdZxid).int64(node.modifiedZxid).int64(node.createdMs).int64(node.modifiedMs)
  writer.int32(node.version)
  // cversion: one change for each child ever created, plus one for each child that was deleted.
  writer.int32(node.creations * 2 - childCount)
  writer.int32(node.aclVersion).int64(node.owner)
  writer
    .int32(node.data?.length ?? 0)
    .int32(childCount)
    .int64(node.childrenZxid)
}
