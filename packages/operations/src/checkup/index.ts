export { isLow, sizeText } from './brokers.ts'
export { type Checkup, examineCluster } from './checkup.ts'
export { giveUpRecords, scrubCluster, untilRejoined } from './damage.ts'
export { counted, createFinding, type Finding, namedExamples } from './finding.ts'
