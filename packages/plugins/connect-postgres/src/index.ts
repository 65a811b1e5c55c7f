// The connectors for PostgreSQL.

export { postgresPollingSource } from './polling/connector.ts'
export { postgresSink } from './sink/sink.ts'
export { postgresSource } from './source.ts'
