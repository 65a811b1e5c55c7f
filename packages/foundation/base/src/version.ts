/** Odradek's version. `npm run generate` copies it from the package.json of the repository. */
export const VERSION = '0.13.0'

/** The release of Apache Kafka that Odradek implements. The commands, Connect workers and plug-ins report it. */
export const KAFKA_VERSION = '4.4.0'
