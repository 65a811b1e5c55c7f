export { isLow, sizeText } from './brokers.ts'
export { type Checkup, examineCluster } from './checkup.ts'
export { counted, type Finding, findingOf, namedExamples } from './finding.ts'
