// `odradek/streams`: Kafka Streams. It is separate from `odradek`, so that programs that only need the client do not
// load it.
export * from '@odradek/streams'
