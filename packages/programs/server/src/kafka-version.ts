/** The release of Apache Kafka that commands and Connect workers report. */
export const KAFKA_VERSION = '4.3.1'
