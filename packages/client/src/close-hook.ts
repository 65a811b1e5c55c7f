/** The key of the method by which another package makes `kafka.close()` wait for its own work. */
export const AFTER_CLOSE = Symbol('afterClose')
