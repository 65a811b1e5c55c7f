// The keys of the members of `Kafka` that only other packages of this repository use.

export const AFTER_CLOSE = Symbol('afterClose')
export const CLOSE_SENDERS = Symbol('closeSenders')
export const OPEN_CLUSTER = Symbol('openCluster')
export const WORLD = Symbol('world')
