// The placeholder for a large value that an update did not change.

export { placeholderTest, SUPERSEDED_HEADER } from '@odradek/connectors/shared'
