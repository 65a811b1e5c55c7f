// What the Iceberg sink needs in order to read change events.

export { formatUuid } from '@odradek/connectors/shared'
export { VARIABLE_DECIMAL } from './columns/source-types.ts'
export { hasDuration } from './sink/sink-misfits.ts'
export { placeholderTest, SUPERSEDED_HEADER } from './sink/sink-placeholder.ts'
export { PLACEHOLDER } from './vocabulary.ts'
