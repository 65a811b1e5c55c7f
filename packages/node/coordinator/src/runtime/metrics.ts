/** Counters of a runtime, which only grow; the broker publishes them. */
export interface RuntimeMetrics {
  partitionLoads: number
  partitionLoadFailures: number
  partitionLoadTimeMsMax: number
  partitionLoadTimeMsTotal: number
  /** The state of each partition that this node leads. */
  partitionStates(): string[]
  batchesAppended: number
  recordsAppended: number
  appendFailures: number
  writeTimeouts: number
  writesRejected: number
}

export function createRuntimeMetrics(partitionStates: () => string[]): RuntimeMetrics {
  return {
    partitionLoads: 0,
    partitionLoadFailures: 0,
    partitionLoadTimeMsMax: 0,
    partitionLoadTimeMsTotal: 0,
    partitionStates,
    batchesAppended: 0,
    recordsAppended: 0,
    appendFailures: 0,
    writeTimeouts: 0,
    writesRejected: 0
  }
}
