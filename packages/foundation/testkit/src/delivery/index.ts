export { DeliveryHistory, type DeliveryRules, type LoggedRecord, type RecordPosition } from './delivery-history.ts'
export { type ReadBatch, type ReadLogOptions, type ReadRecord, readBatches, readLog } from './read-log.ts'
export { TransactionHistory, type TransactionLog, type TransactionOutcome } from './transaction-history.ts'
