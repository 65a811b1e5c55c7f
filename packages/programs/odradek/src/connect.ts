// The interfaces for writing and testing connectors.
export type {
  ConnectHeader,
  ConnectObject,
  Connector,
  ConnectRecord,
  ConnectValue,
  ConverterPlugin,
  Field,
  GivenRecord,
  PartContext,
  PredicatePlugin,
  ReadOptions,
  RecordConverter,
  Schema,
  SchemaType,
  SettingDefinition,
  Settings,
  Sink,
  SinkConnector,
  SinkContext,
  SinkPartition,
  SinkRecord,
  SourceConnector,
  SourceContext,
  SourceRecord,
  TransformPlugin
} from '@odradek/connect'
export { DataError, Decimal, equalTasks, RetriableError, readFrom, writeTo } from '@odradek/connect'
