// `odradek/postgres`: a transactional outbox and inbox.
export * from '@odradek/outbox'
