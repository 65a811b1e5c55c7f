// `odradek/kafkajs`: the kafkajs API, implemented on the native client. See docs/client/from-kafkajs.md.
export * from './names.ts'
// kafkajs is CommonJS, so ES modules may also use a default import.
export * as default from './names.ts'
