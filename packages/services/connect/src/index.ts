export {
  defineSettings,
  type InvalidSetting,
  type Setting,
  type SettingsDefinition,
  setting
} from '@odradek/config/define'
export * from './connector.ts'
export { type RawHeader, type RecordConverter, ServiceError } from './converters/converter.ts'
export { JsonConverter, readField, toTicks, WrongType } from './converters/json-converter.ts'
export {
  exactValue,
  isJsonObject,
  type Json,
  NumberText,
  parseExactly,
  parseJson,
  untypedMark,
  untypedValue,
  WrittenNumber
} from './converters/json-text.ts'
export { isChangeEvent } from './data/change-event.ts'
export { dateFormat } from './data/date-format.ts'
export { Decimal } from './data/decimal.ts'
export { copyFloatMarks, floatMark, formatFloat, markAt, markedObject, setMark, withoutMark } from './data/floats.ts'
export { javaText } from './data/java-text.ts'
export { localTime } from './data/local-time.ts'
export { hasRecursion, recursionError, someSchema } from './data/recursion.ts'
export type { Field, Schema, SchemaAndValue, SchemaType } from './data/schema.ts'
export {
  DATE,
  DATE_SCHEMA,
  DataError,
  DECIMAL,
  decimalSchema,
  findField,
  isTemporal,
  TIME,
  TIME_SCHEMA,
  TIMESTAMP,
  TIMESTAMP_SCHEMA
} from './data/schema.ts'
export { formatValue } from './data/text.ts'
export type { ConnectObject, ConnectValue } from './data/value.ts'
export { describeKind, integer, isLong, isObject, objectFromEntries } from './data/value.ts'
export { DistributedHerder, type DistributedOptions } from './distributed/herder.ts'
export { defineInternalTopic } from './distributed/internal-topics.ts'
export type { Herder, WorkerOptions } from './herder/herder.ts'
export { createConcealer } from './herder/secrets.ts'
export { type HerderOptions, StandaloneHerder } from './herder/standalone.ts'
export { GenerationBarrier } from './keyed/generations/barrier.ts'
export {
  afterSwap,
  decideGeneration,
  type GenerationDecision,
  type GenerationState,
  inheritGeneration,
  type TopicEnds
} from './keyed/generations/decision.ts'
export {
  abandonedHeader,
  COLUMNS_HEADER,
  columnsHeader,
  decodeInitialValue,
  emptySnapshotHeader,
  encodeInitialValue,
  GENERATION_HEADER,
  type Generation,
  generationHeader,
  hasEmptySnapshot,
  isAbandoned,
  isRequested,
  type Repeat,
  readGeneration,
  readShape,
  repeatHeader,
  requestedHeader,
  type Shape,
  type ShapeColumn
} from './keyed/generations/headers.ts'
export { passLostStaging } from './keyed/generations/lost-staging.ts'
export { type LossNote, surveyTopic } from './keyed/generations/recovery.ts'
export { skipsRepeat } from './keyed/generations/repeats.ts'
export { diffShapes, restrictShape, type ShapeChange } from './keyed/generations/shapes.ts'
export type { Recovery, TableStore } from './keyed/loss-recovery.ts'
export { type Checkpoint, type Loss, type LossWatch, recreatedTopicLoss } from './keyed/loss-watch.ts'
export {
  acceptsLoss,
  FOLLOW_COLUMNS_SETTING,
  formatConsent,
  formatResnapshot,
  keyedCopySettings,
  sharesTopics
} from './keyed/settings.ts'
export { TableReader } from './keyed/table-reader.ts'
export { hasOwnTimestamp } from './keyed/truncates.ts'
export { lagMetrics, type Metric, withLabels } from './metrics/task-metrics.ts'
export { heartbeatAgeMetric } from './metrics/worker-metrics.ts'
export { FileBacking } from './offsets/file-backing.ts'
export { type ConnectorOffset, formatOffset, OffsetStore, parseOffset } from './offsets/offset-store.ts'
export type { ConverterPlugin, PartContext, PredicatePlugin, TransformPlugin } from './parts.ts'
export { isPart, type PartPlugin, type Plugin, Plugins } from './plugins.ts'
export type { ConnectHeader, ConnectRecord } from './record.ts'
export {
  createRestHandler,
  handleRequest,
  isBetweenWorkers,
  isForAdmin,
  type RestRequest,
  type RestResponse
} from './rest/api.ts'
export { BODY_BYTES_MAX, responseText } from './rest/body.ts'
export type { Settings } from './settings.ts'
export {
  ConfigError,
  caseless,
  definePluginSettings,
  FORMATS_SETTING,
  flag,
  invalidValue,
  isNewConnector,
  list,
  missingSetting,
  NEW_CONNECTOR,
  oneOf,
  required,
  requiredList,
  requiredText,
  wholePattern,
  withDefaults,
  withPrefix
} from './settings.ts'
export { type GivenRecord, type ReadOptions, readFrom, writeTo } from './testing.ts'
export { adjustName, NAME_ADJUSTMENTS } from './transforms/debezium/names.ts'
export { ownField } from './transforms/transform.ts'
export { createTask, type TaskLauncher, type TaskSpec, taskPluginNames } from './worker/create-task.ts'
export { stackTrace } from './worker/failures.ts'
export type { RunningTask, TaskHost, TaskId } from './worker/task.ts'
export { sleep } from './worker/waiting.ts'
export { checkWorkerNames, taskIsolation, workerFlag, workerNumber } from './worker-settings.ts'
