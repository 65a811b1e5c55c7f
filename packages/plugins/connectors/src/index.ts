// The connectors for files, HTTP, Elasticsearch and S3, and the built-in converters.

export { binaryDataConverter } from './binary-data-converter.ts'
export { cloudEventsConverter } from './cloud-events/converter.ts'
export { registryConverters } from './converters/converters.ts'
export { elasticsearchSinks } from './elasticsearch/sink.ts'
export { fileSink } from './file/sink.ts'
export { fileSource, type StandardStreams } from './file/source.ts'
export { httpSinks } from './http/sink.ts'
export { s3Sinks } from './s3/sink.ts'
