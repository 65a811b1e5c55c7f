/** The details of a request's sender that a coordinator needs. */
export interface GroupRequestContext {
  readonly apiVersion: number
  readonly clientId: string
  /** The address as Kafka stores it, with a leading slash. */
  readonly clientHost: string
  /** The owner of the groups that the request creates. */
  readonly owner?: string
  /** Returns whether the client is authorized to describe a topic. If undefined, all topics are allowed. */
  readonly maySee?: (topic: string) => boolean
}
