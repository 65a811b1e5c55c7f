// The constants of ZooKeeper's client protocol: operations, errors, permissions and event types.

export const OpCode = {
  notification: 0,
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getAcl: 6,
  setAcl: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  createTtl: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  closeSession: -11,
  error: -1
} as const

/** Outcomes of a request; 0 is success. */
export const ZkError = {
  ok: 0,
  runtimeInconsistency: -2,
  connectionLoss: -4,
  marshallingError: -5,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidAcl: -114,
  authFailed: -115,
  noWatcher: -121,
  reconfigDisabled: -123,
  quotaExceeded: -125
} as const

export type ZkErrorCode = (typeof ZkError)[keyof typeof ZkError]

export const Permission = { read: 1, write: 2, create: 4, delete: 8, admin: 16, all: 31 } as const

export const EventType = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const
export type EventTypeCode = (typeof EventType)[keyof typeof EventType]

/** The state that every event of a server carries: the client is connected. */
export const SYNC_CONNECTED = 3

/** `flags` of a create request. */
export const CreateFlag = {
  persistent: 0,
  ephemeral: 1,
  persistentSequential: 2,
  ephemeralSequential: 3,
  container: 4,
  ttl: 5,
  ttlSequential: 6
} as const

/** Reserved ids for requests that the client library sends by itself. */
export const Xid = { notification: -1, ping: -2, auth: -4, setWatches: -8 } as const
