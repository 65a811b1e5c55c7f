// For commands and the console, which show and take records as JSON.
export { jsonDecoder, jsonEncoder } from './json-records.ts'
export { TypeScriptFile } from './typescript.ts'
export { withSchemaIdHeader } from './wire-format.ts'
