// The placeholder for a large value that an update did not change.

export { placeholderTest } from '@odradek/connectors/shared'

/** Marks an insert whose placeholder the source could not resolve, because a later change has removed the row's key. */
export const SUPERSEDED_HEADER = 'odradek.superseded'
