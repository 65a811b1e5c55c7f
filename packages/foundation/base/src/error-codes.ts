// Error codes. These types provide autocompletion, and docs/reference/errors.md is generated from their comments.

/** In alphabetical order, each with its cause, and with a remedy unless the message or the cause implies it. */
interface OperationalCodes {
  /** The node cannot write the `odradek.audit.log` file at startup. */
  AUDIT_LOG_UNWRITABLE: true
  /**
   * No AWS credentials were found, or a role could not be assumed. Remedy: Configure credentials as for the AWS CLI,
   * and install `@aws-sdk/credential-providers`.
   */
  AWS_CREDENTIALS_MISSING: true
  /**
   * A backup object is missing or does not match its checksum. Remedy: Recover the object from a copy, or restore an
   * earlier backup with `--backup`. After `--verify` has found the damage, the next backup to the same location
   * replaces the damaged data if the cluster still has it.
   */
  BACKUP_DAMAGED: true
  /** A backup or restore cannot continue. */
  BACKUP_REFUSED: true
  /**
   * A broker process of a multi-core node has exited and will not be restarted. Remedy: Check that broker's log
   * entries.
   */
  BROKER_ENDED: true
  /** An embedded broker stopped after a fatal error. Remedy: Check `cause`, then start a new broker. */
  BROKER_HALTED: true
  /**
   * An embedded broker was stopped or closed. Remedy: Call `start()`; after `close()` start a new broker with
   * `startKafka()`.
   */
  BROKER_NOT_RUNNING: true
  /**
   * A node's controllers and log directories belong to different clusters. Remedy: Correct the controller addresses, or
   * format the node with the controllers' cluster ID.
   */
  CLUSTER_MISMATCH: true
  /**
   * The `odradek` command received no response from the cluster. Remedy: Start a broker at that address, or pass
   * another address with `--brokers`.
   */
  CLUSTER_UNREACHABLE: true
  /** A setting is missing, is malformed, or conflicts with another. */
  CONFIG_INVALID: true
  /** A properties file cannot be read. */
  CONFIG_UNREADABLE: true
  /** A client connection has 10,000 queued requests. */
  CONNECTION_BUSY: true
  /** The connection closed before the response arrived. Remedy: Retried automatically on a new connection. */
  CONNECTION_CLOSED: true
  /** A connection could not be opened. Remedy: Retried automatically; check the address if the error persists. */
  CONNECTION_FAILED: true
  /** A connector, transform or converter failed. Remedy: Check the task's status for the cause. */
  CONNECTOR_FAILED: true
  /**
   * The console or the schema registry cannot listen at its address, or would bypass ACLs there. Remedy: Choose another
   * port or address (`--console`, `odradek.console.listener`; `--port` and `--host` of `odradek console`).
   */
  CONSOLE_ADDRESS: true
  /** Too many logins are waiting for verification. */
  CONSOLE_BUSY: true
  /** Another controller in the quorum has the same `node.id`. */
  CONTROLLER_DOUBLED: true
  /**
   * A coordinator cannot load a partition of its internal topic. Remedy: Retried automatically; check the disk if the
   * error persists.
   */
  COORDINATOR_LOAD: true
  /**
   * The data directory contains unrelated files or another node's data. Remedy: Choose another directory with `--data`.
   */
  DATA_DIR_FOREIGN: true
  /**
   * Received bytes cannot be decoded, for example because a frame is truncated. Remedy: Fix the sender. Its connection
   * is closed.
   */
  DECODE: true
  /** A value does not fit its protocol field. */
  ENCODE: true
  /** A file named on the command line cannot be read. */
  FILE_UNREADABLE: true
  /** A log directory cannot be formatted. */
  FORMAT_FAILED: true
  /** An input line is not a valid record. */
  INPUT_INVALID: true
  /** An option or entry has an unknown name, or a setting has an invalid value. */
  INVALID_CONFIG: true
  /** JSON does not match the structure of its Kafka message type. */
  INVALID_JSON: true
  /** Some items of a command failed. */
  ITEMS_FAILED: true
  /** A node cannot join the cluster. */
  JOIN_REFUSED: true
  /** The Kerberos library is missing, or cannot use a listener's keytab. */
  KERBEROS_FAILED: true
  /** The node cannot bind an address in `listeners`. */
  LISTENER_BIND_FAILED: true
  /** The metadata quorum could not be started. Remedy: Check `cause` and `metadata.log.dir`. */
  METADATA_FAILED: true
  /** The metadata log cannot be written or read. Remedy: Check the disk of `metadata.log.dir`, then restart. */
  METADATA_LOG_FAILED: true
  /** The metadata log or a snapshot is invalid. Remedy: Restore the directory, or remove the node from the quorum. */
  METADATA_LOG_INVALID: true
  /**
   * `odradek cluster events` cannot reach the controller, or the directory has no metadata log. Remedy: Pass
   * `--controller`, or run the command on a node with `--dir`.
   */
  METADATA_LOG_UNREADABLE: true
  /**
   * A metadata record contradicts earlier ones. Remedy: Another program wrote the log: restore the directory, or remove
   * the node from the quorum.
   */
  METADATA_RECORD_INVALID: true
  /** The cluster is not ready to migrate from ZooKeeper. Nothing was changed. */
  MIGRATION_REFUSED: true
  /** This node does not lead the metadata quorum. Remedy: Retried automatically against the leader. */
  NOT_LEADER: true
  /**
   * The tables of `odradek/postgres` are missing, or have another version. Remedy: Run the SQL in `store.schema` as a
   * migration.
   */
  OUTBOX_SCHEMA_MISMATCH: true
  /** A principal does not have the form TYPE:NAME. */
  PRINCIPAL_INVALID: true
  /**
   * `ssl.principal.mapping.rules` has an invalid rule. Remedy: Write rules as `RULE:pattern/replacement/`, and
   * `DEFAULT` last.
   */
  PRINCIPAL_RULES_INVALID: true
  /**
   * A function or serde in a Streams application failed on a record, or the record is invalid. Remedy: The message
   * identifies the processor and the record. Fix the cause, or configure an exception handler.
   */
  PROCESSING_FAILED: true
  /**
   * The controller returned no producer ids. Remedy: Retried by the producer; check the controller if the error
   * persists.
   */
  PRODUCER_IDS_UNAVAILABLE: true
  /** The profiles file is corrupt. */
  PROFILES_UNREADABLE: true
  /** No profile has that name. Remedy: `odradek profile ls` lists the profiles. */
  PROFILE_UNKNOWN: true
  /**
   * The peer does not follow the Kafka protocol. Remedy: Check that the address is a Kafka listener and not, for
   * example, a TLS or HTTP port.
   */
  PROTOCOL_VIOLATION: true
  /** The file `quorum-state` cannot be read. Remedy: Delete the file while the other controllers have a leader. */
  QUORUM_STATE_INVALID: true
  /**
   * The quorum was recovered without this node. Remedy: If the node is a broker, restart it. If it is a voter, run
   * `odradek node rejoin`.
   */
  QUORUM_SUPERSEDED: true
  /**
   * With this configuration, the node can never find the leader of the metadata quorum. Remedy: Configure the
   * controller addresses, or start the voter with its original directory.
   */
  QUORUM_UNSUPPORTED: true
  /** A quorum recovery step is unnecessary, unsafe or incomplete. */
  RECOVERY_REFUSED: true
  /** The controller rejected this broker's registration. */
  REGISTRATION_FAILED: true
  /**
   * The schema registry returned an error, with an HTTP status and a registry error code. Remedy: Check the registry's
   * response in the message. Statuses 429 and 5xx have already been retried.
   */
  REGISTRY_REFUSED: true
  /**
   * No schema registry URL responded in time. Remedy: Check `url`; retried automatically within `retries` and
   * `timeoutMs`.
   */
  REGISTRY_UNREACHABLE: true
  /**
   * An object in tiered storage is corrupt or unreadable. Remedy: Retried automatically; if the error persists, restore
   * the object shown in the message.
   */
  REMOTE_CORRUPT: true
  /**
   * An object of a segment is missing from tiered storage. Remedy: Check that all brokers use the same store and
   * prefix, and that no lifecycle rule deletes objects.
   */
  REMOTE_NOT_FOUND: true
  /**
   * The remote store is unreachable, slow or full, or rejected a request. Remedy: Retried automatically, and local
   * segments are kept. Check the message for the cause.
   */
  REMOTE_UNAVAILABLE: true
  /** A request timed out. Remedy: Retried automatically; raise `request.timeout.ms` for a slow network. */
  REQUEST_TIMEOUT: true
  /**
   * The broker rejected the client's credentials, or its SCRAM server signature is invalid. Remedy: Correct the
   * credentials; a token function is called again for an expired token.
   */
  SASL_AUTHENTICATION_FAILED: true
  /** `sasl.jaas.config` is malformed. */
  SASL_CONFIG_INVALID: true
  /** The client cannot obtain an OAUTHBEARER token, a Kerberos ticket, or the credentials or region for Amazon MSK. */
  SASL_LOGIN_FAILED: true
  /** A schema is invalid, has missing references, or cannot read another version. */
  SCHEMA_INVALID: true
  /**
   * A record was read before its schema was loaded. Remedy: Try again: consumers load schemas first, but the registry
   * was too slow. For bytes from other sources await `loadSchemas`.
   */
  SCHEMA_NOT_LOADED: true
  /** The `--add-scram` argument of `kafka-storage` is malformed. */
  SCRAM_ARGUMENT_INVALID: true
  /** A value does not match its schema, or bytes do not match their format. */
  SERIALIZATION_FAILED: true
  /**
   * The TLS handshake failed because of incompatible settings or an untrusted certificate. Remedy: Check the trust
   * store, the host name in the certificate, and the client certificate if one is required.
   */
  SSL_AUTHENTICATION_FAILED: true
  /** A certificate or key in the `ssl.*` settings cannot be read. */
  SSL_STORE_INVALID: true
  /** The node was stopped during startup. */
  START_INTERRUPTED: true
  /** A checkpoint file cannot be parsed. Remedy: Delete the file; it is rebuilt. */
  STORAGE_CHECKPOINT_MALFORMED: true
  /** Two directories of `log.dirs` have the same `directory.id`. */
  STORAGE_DUPLICATE_DIRECTORY: true
  /** Two directories hold the same partition. Remedy: Move one copy out of `log.dirs`. */
  STORAGE_DUPLICATE_LOG: true
  /** Another process uses the log directory. */
  STORAGE_LOCKED: true
  /** A log was closed or deleted, or its directory failed. Remedy: Check the disk of that directory. */
  STORAGE_LOG_UNUSABLE: true
  /**
   * A controller is missing committed metadata. Remedy: Restore the metadata, or delete the files listed in the
   * message.
   */
  STORAGE_METADATA_DAMAGED: true
  /**
   * A directory of `log.dirs` has a metadata log but is not the metadata directory. Remedy: List that directory first
   * in `log.dirs`, or set `metadata.log.dir` to it.
   */
  STORAGE_METADATA_ELSEWHERE: true
  /**
   * `log.dirs` contains partitions, but the cluster metadata is missing. Remedy: Restore the directory that contains
   * `__cluster_metadata-0`. To start an empty cluster, move the partitions elsewhere.
   */
  STORAGE_METADATA_MISSING: true
  /** `meta.properties` is missing or malformed. Remedy: Format the directory, or restore the file. */
  STORAGE_META_PROPERTIES_INVALID: true
  /**
   * A log directory has no `meta.properties`, because its disk is new or not mounted. Remedy: Mount the disk, or run
   * the `kafka-storage format` command shown in the message.
   */
  STORAGE_NOT_FORMATTED: true
  /** No directory of `log.dirs` can be used. */
  STORAGE_NO_DIRECTORY: true
  /** This broker does not have the log to move. Remedy: Find its broker with DescribeLogDirs. */
  STORAGE_NO_LOG: true
  /** `kafka-storage` failed. */
  STORAGE_TOOL: true
  /**
   * The stored data requires something unavailable, such as a remote store for tiered logs or a newer
   * `metadata.version`. Remedy: Run the node with the software that wrote the data. No log was changed.
   */
  STORAGE_UNSUPPORTED: true
  /** The log directory belongs to another node or cluster. Remedy: Correct `node.id` or `log.dirs`. */
  STORAGE_WRONG_NODE: true
  /**
   * A processor uses a store that it is not connected to, or a query reached an instance without the store. Remedy:
   * Connect the store when you add the processor. The message identifies both.
   */
  STORE_UNAVAILABLE: true
  /**
   * An async call was aborted because its Streams task was closed or lost. Remedy: No action is needed. The task's next
   * owner processes the record again.
   */
  TASK_CLOSED: true
  /** A command failed, for example because of an unknown option, a missing topic or an unreadable file. */
  TOOL_FAILED: true
  /**
   * A topology test read from an output topic that has no more records. Remedy: Call `isEmpty()` first, or check the
   * topology's output.
   */
  TOPIC_EMPTY: true
  /** An embedded broker could not create a topic. */
  TOPIC_NOT_CREATED: true
  /** The topology of a Streams application is invalid. */
  TOPOLOGY_INVALID: true
  /** No Kafka message type has this name. */
  UNKNOWN_MESSAGE: true
  /** The SASL mechanism is not enabled on the broker. */
  UNSUPPORTED_SASL_MECHANISM: true
  /** This version of a request or feature is not supported. */
  UNSUPPORTED_VERSION: true
  /** A command received invalid arguments. */
  USAGE: true
  /** A broker with `zookeeper.connect` finds log directories or znodes of another cluster or broker. */
  ZOOKEEPER_JOIN_REFUSED: true
  /**
   * The log or a snapshot of the ZooKeeper service is invalid. Remedy: Restore `dataDir` from a backup, or start with
   * an empty one.
   */
  ZOOKEEPER_LOG_INVALID: true
  /** ZooKeeper rejected a command's request. */
  ZOOKEEPER_REFUSED: true
}

/** Errors of clients that have no number in Kafka's protocol. */
interface ClientCodes {
  /** Every client: no host name in `bootstrap.servers` can be resolved. */
  NO_RESOLVABLE_BOOTSTRAP: true
  /** Every client: the client was used after `close()`. */
  CLIENT_CLOSED: true
  /** Producer: a record was not sent before its transaction was aborted. */
  TRANSACTION_ABORTED: true
  /** Consumer: `wakeup()` interrupted a poll or another blocking call. */
  WAKEUP: true
  /** Consumer: there is no committed offset, and `auto.offset.reset` is none. */
  NO_OFFSET_FOR_PARTITION: true
  /** Consumer: the log was truncated, which removed records that had already been read. */
  LOG_TRUNCATED: true
  /** Consumer: the call is not allowed in the current state. */
  ILLEGAL_STATE: true
  /** Producer or consumer: `onSend` or `onConsume` of an interceptor threw; `cause` has the error. */
  INTERCEPTOR_FAILED: true
  /** Consumer: a listener threw; `cause` has the error. */
  REBALANCE_LISTENER_FAILED: true
  /** Queue: the job of a ticket has no result, and `reason` says why. */
  JOB_NOT_COMPLETED: true
  /** Queue: the job of a ticket has completed, but its result could not be stored. Do not submit the job again. */
  RESULT_NOT_STORED: true
  /** Streams: stores on disk cannot be read or written. */
  STATE_STORE_FAILED: true
  /** Streams: another instance has stopped the application. */
  SHUTDOWN_REQUESTED: true
}

/** The code of a client error can also be the name of any Kafka protocol error. */
export type OdradekErrorCode = keyof OperationalCodes | keyof ClientCodes | (string & {})
