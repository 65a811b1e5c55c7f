// The failover targets of X3, for every workload.
import { sweepTarget, TARGETS } from './progress.ts'
import { WORKLOADS } from './workloads.ts'

for (const fault of Object.keys(TARGETS)) sweepTarget(fault, WORKLOADS.length)
