// The budgets of a node: the time of its event loop, its memory and its descriptors. They depend on each other, and
// test/budgets.test.ts says how. docs/reference/limits.md describes what a client sees of them.

const KIB = 1024
const MIB = 1024 * KIB

export const LOOP = {
  /** The time that the busy lanes of the scheduler divide in a turn of the event loop. */
  turnMs: 8,
  /** The time of one connection or task while others wait in its lane. */
  waiterMs: 1,
  /** After such a turn, large requests rest for half of its time. */
  longTurnMs: 16,
  restMsMax: 50,
  /** On a busy machine the time of a rest can pass within one turn. */
  restTurns: 8
} as const

/** The large requests in progress. A decoded request needs far more memory than its bytes. */
export const LARGE_REQUESTS = { runningMax: 32, runningPerOwnerMax: 4 } as const

/** The memory for requests until their responses. */
export const REQUESTS = {
  /** About as much as a disk writes in a tenth of a second. More would add no throughput, and cost page faults. */
  bytesMax: 32 * MIB,
  machineShare: 0.25
} as const

/** The memory for responses that peers have not read yet. */
export const RESPONSES = {
  bytesMax: 128 * MIB,
  machineShare: 0.25,
  /** The most of one owner that counts against the others. */
  countedShare: 5 / 8,
  /** Beyond this share fetches get small responses, and peers that do not read are closed. */
  ampleShare: 3 / 4,
  /** Beyond this share the fetches of consumers wait, which leaves the rest to all other responses. */
  patientShare: 15 / 16,
  /** One response takes at most this share, but may always have the bytes of a client's usual fetch. */
  singleShare: 1 / 8,
  singleBytesMin: MIB
} as const

export const CONNECTION = {
  /** The socket is paused when more received bytes wait for their turn. */
  unhandledBytesMax: 256 * KIB,
  /** So many bytes of responses are written before the next request starts. */
  writeBytes: 512 * KIB,
  overlappingMax: 256,
  /** No request starts while so many stored bytes are unanswered, so that a producer stays close to the followers. */
  storedBytesMax: 16 * MIB,
  /** A request up to this share of the memory for requests (16 KiB of 32 MiB) is small. */
  smallRequestShare: 1 / 2048
} as const

/** State whose size clients choose. */
export const HEAP_SHARES = {
  groups: 0.4,
  transactions: 0.1,
  producers: 0.25,
  fetchSessions: 0.1,
  shareSessions: 0.05,
  clientMetrics: 0.05
} as const

export const DESCRIPTOR_SHARES = { connections: 0.8, logFiles: 0.1 } as const
