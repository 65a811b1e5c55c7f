// In Apache Kafka: TaskId.

/** Subtopology and partition: `0_1`. */
export type TaskId = `${number}_${number}`
