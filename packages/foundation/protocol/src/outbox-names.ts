/**
 * The empty topic for which the relay of `odradek/postgres` commits offsets. Followed by a dash, it is also the prefix of
 * the relay's group and transactional id.
 */
export const OUTBOX_TOPIC = 'odradek-outbox'
