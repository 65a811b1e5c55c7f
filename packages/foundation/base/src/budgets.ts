// A node's budgets for event loop time, memory and file descriptors. test/budgets.test.ts checks how they depend on
// each other. docs/operate/monitor/limits.md describes their effect on clients.

const KIB = 1024
const MIB = 1024 * KIB

export const LOOP = {
  /** The time that the scheduler's busy lanes share in one event loop iteration. */
  turnMs: 8,
  /** The time slice of one connection or task while others wait in its lane. */
  waiterMs: 1,
  /** Large responses get this many times the time that other work has taken since their previous slice. */
  responseWeight: 3,
  /** The longest time slice of large responses. */
  responseMsMax: 32,
  /** After running this long in one iteration, large requests pause for half of that time. */
  longTurnMs: 16,
  restMsMax: 50,
  /** Extra iterations after a pause, because on a busy machine the whole pause can pass within one iteration. */
  restTurns: 8
} as const

/** The large requests of one kind in progress. A decoded request needs far more memory than its bytes. */
export const LARGE_REQUESTS = { runningMax: 32, runningPerOwnerMax: 4 } as const

/** The memory for requests that have not been responded to. */
export const REQUESTS = {
  /** About as much as a disk writes in a tenth of a second. More would add no throughput, and cost page faults. */
  bytesMax: 32 * MIB,
  machineShare: 0.25
} as const

/** The memory for responses that peers have not read yet. */
export const RESPONSES = {
  bytesMax: 128 * MIB,
  machineShare: 0.25,
  /** The maximum share of one owner that counts against the other owners. */
  countedShare: 5 / 8,
  /** Above this share, fetches get small responses, and connections whose peers do not read are closed. */
  ampleShare: 3 / 4,
  /** Above this share, consumer fetches wait, which reserves the rest for all other responses. */
  patientShare: 15 / 16,
  /** The maximum share of one response. A response may always use `singleBytesMin`, a typical client fetch size. */
  singleShare: 1 / 8,
  singleBytesMin: MIB
} as const

export const CONNECTION = {
  /** The socket is paused when more than this many received bytes are waiting to be handled. */
  unhandledBytesMax: 256 * KIB,
  /** Once this many response bytes are pending, they are written before the next request starts. */
  writeBytes: 512 * KIB,
  overlappingMax: 256,
  /** No request starts while this many appended bytes await a response, so a producer cannot outrun the followers. */
  storedBytesMax: 16 * MIB,
  /** A request up to this share of the memory for requests (16 KiB of 32 MiB) is small. */
  smallRequestShare: 1 / 2048
} as const

/** The heap shares for state whose size clients control. */
export const HEAP_SHARES = {
  groups: 0.4,
  transactions: 0.1,
  producers: 0.25,
  fetchSessions: 0.1,
  shareSessions: 0.05,
  clientMetrics: 0.05
} as const

export const DESCRIPTOR_SHARES = { connections: 0.8, logFiles: 0.1 } as const
