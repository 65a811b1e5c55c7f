// Lets `odradek apply` discover what a module declares. These are keys for `Symbol.for`, because the module may import
// a different copy of this library than the command uses.

/** A queue exposes its options under this key. */
export const QUEUE_OPTIONS = 'odradek.queue'

/** If a global function exists under this key, serdes pass their schemas to it instead of contacting a registry. */
export const SCHEMA_COLLECTOR = 'odradek.schemas'
