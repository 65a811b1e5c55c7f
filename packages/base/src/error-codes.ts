// The codes of errors. Editors complete them, and docs/reference/errors.md is generated from their comments.

/** In alphabetical order, each with its cause and its remedy. */
interface OperationalCodes {
  /**
   * The file of `odradek.audit.log` cannot be written when a node starts. Remedy: Correct the setting, or the
   * permissions of the folder.
   */
  AUDIT_LOG_UNWRITABLE: true
  /**
   * No credentials for AWS were found, or a role could not be assumed. Remedy: Provide them as for AWS's own tools, and
   * install `@aws-sdk/credential-providers`.
   */
  AWS_CREDENTIALS_MISSING: true
  /**
   * An object of a backup is missing or does not match its checksum. Remedy: Put it back, or restore an earlier backup
   * with `--backup`. Write new backups to a new location.
   */
  BACKUP_DAMAGED: true
  /** A backup or a restore cannot go on. Remedy: The message names the obstacle. */
  BACKUP_REFUSED: true
  /** A broker of a node with several cores has ended for good. Remedy: See the lines of that broker in the log. */
  BROKER_ENDED: true
  /** An embedded broker stopped after a fault. Remedy: Read the cause; start another. */
  BROKER_HALTED: true
  /**
   * An embedded broker was stopped or closed. Remedy: Call `start()`; after `close()` start a new broker with
   * `startKafka()`.
   */
  BROKER_NOT_RUNNING: true
  /**
   * The controllers of a node belong to another cluster than its log directories. Remedy: Correct the addresses of the
   * controllers, or format the node with the id of their cluster.
   */
  CLUSTER_MISMATCH: true
  /**
   * The odradek command gets no response from a cluster. Remedy: Start a broker there, or name another one with
   * `--brokers`.
   */
  CLUSTER_UNREACHABLE: true
  /** A setting is missing, malformed or contradicts another. Remedy: Correct the setting that the message names. */
  CONFIG_INVALID: true
  /** A properties file cannot be read. Remedy: Correct its path or its permissions. */
  CONFIG_UNREADABLE: true
  /** Ten thousand requests wait for one connection of a client. Remedy: Wait for responses before sending more. */
  CONNECTION_BUSY: true
  /** A connection ended before the response. Remedy: Retried automatically on a new connection. */
  CONNECTION_CLOSED: true
  /** A connection could not be opened. Remedy: Retried automatically; check the address if the error persists. */
  CONNECTION_FAILED: true
  /** A connector, transform or converter of Connect failed. Remedy: The status of its task has the cause. */
  CONNECTOR_FAILED: true
  /**
   * The console or the schema registry cannot listen at its address, or would bypass ACLs there. Remedy: Choose another
   * port or address (`--console`, `odradek.console.listener`; `--port` and `--host` of `odradek console`).
   */
  CONSOLE_ADDRESS: true
  /** Too many logins wait for their check. Remedy: Try again. */
  CONSOLE_BUSY: true
  /** Another controller with this `node.id` takes part in the quorum. Remedy: Give each node its own id. */
  CONTROLLER_DOUBLED: true
  /**
   * A partition of an internal topic cannot be loaded by its coordinator. Remedy: Retried automatically; check the disk
   * if the error persists.
   */
  COORDINATOR_LOAD: true
  /** The data directory holds other files, or another node. Remedy: Choose another directory with `--data`. */
  DATA_DIR_FOREIGN: true
  /**
   * Bytes cannot be decoded: a truncated frame, a wrong length. Remedy: The sender is at fault; its connection closes.
   */
  DECODE: true
  /** A value that does not fit its field on the wire. Remedy: Shorten the value. */
  ENCODE: true
  /** A file named on the command line cannot be read. Remedy: Correct its path or its permissions. */
  FILE_UNREADABLE: true
  /** A log directory cannot be formatted. Remedy: The message names the directory or the option. */
  FORMAT_FAILED: true
  /** A line of the input is not a record. Remedy: Correct the line that the message names. */
  INPUT_INVALID: true
  /** JSON does not have the structure of its message. Remedy: Correct the field that the message names. */
  INVALID_JSON: true
  /** Some items of a command failed. Remedy: The message lists each with its error. */
  ITEMS_FAILED: true
  /** A machine cannot join the cluster. Remedy: The message names the credentials, setting or address that it lacks. */
  JOIN_REFUSED: true
  /**
   * The Kerberos library is missing, or cannot use a listener's keytab. Remedy: The message has the library's reason.
   */
  KERBEROS_FAILED: true
  /** An address of `listeners` cannot be bound. Remedy: Free the port, or change `listeners`. */
  LISTENER_BIND_FAILED: true
  /** The metadata quorum could not be started. Remedy: Read the cause; check `metadata.log.dir`. */
  METADATA_FAILED: true
  /**
   * The metadata log accepts no records, or cannot be read. Remedy: Check the disk of `metadata.log.dir`, then restart.
   */
  METADATA_LOG_FAILED: true
  /** The metadata log or a snapshot is invalid. Remedy: Restore the directory, or remove the node from the quorum. */
  METADATA_LOG_INVALID: true
  /**
   * `odradek cluster events` cannot reach the controller, or the directory has no metadata log. Remedy: Give
   * `--controller`, or `--dir` on a node.
   */
  METADATA_LOG_UNREADABLE: true
  /**
   * A metadata record contradicts earlier ones. Remedy: Another program wrote the log: restore the directory, or remove
   * the node from the quorum.
   */
  METADATA_RECORD_INVALID: true
  /**
   * A cluster cannot be moved away from ZooKeeper in its current state. Remedy: The message names the first step;
   * nothing was changed.
   */
  MIGRATION_REFUSED: true
  /** This node does not lead the metadata quorum. Remedy: Retried automatically against the leader. */
  NOT_LEADER: true
  /** A principal is not TYPE:NAME. Remedy: Write it as in `User:alice`. */
  PRINCIPAL_INVALID: true
  /**
   * `ssl.principal.mapping.rules` has an invalid rule. Remedy: Write rules as `RULE:pattern/replacement/`, and
   * `DEFAULT` last.
   */
  PRINCIPAL_RULES_INVALID: true
  /**
   * A function or serde of a streams application failed on a record, or a record cannot be used. Remedy: The message
   * names the processor and the record; correct the cause, or set a handler.
   */
  PROCESSING_FAILED: true
  /**
   * The controller returned no producer ids. Remedy: Retried by the producer; check the controller if the error
   * persists.
   */
  PRODUCER_IDS_UNAVAILABLE: true
  /** The file of profiles is damaged. Remedy: Correct or delete it; the message has its path. */
  PROFILES_UNREADABLE: true
  /** No profile has that name. Remedy: `odradek profile ls` lists the profiles. */
  PROFILE_UNKNOWN: true
  /**
   * The other side does not speak Kafka's protocol. Remedy: Check that the address is a Kafka listener and not, for
   * example, a TLS or HTTP port.
   */
  PROTOCOL_VIOLATION: true
  /** The file `quorum-state` cannot be read. Remedy: Delete the file while the other controllers have a leader. */
  QUORUM_STATE_INVALID: true
  /** The quorum was recovered without this node. Remedy: Restart a broker; for a voter run `odradek node rejoin`. */
  QUORUM_SUPERSEDED: true
  /**
   * The node could never find a leader of the metadata quorum. Remedy: Name the controllers, or start the voter's own
   * directory.
   */
  QUORUM_UNSUPPORTED: true
  /** A step in the recovery of a lost quorum is needless, unsafe or unfinished. Remedy: Follow the message. */
  RECOVERY_REFUSED: true
  /**
   * The controller does not register this broker. Remedy: The message has Kafka's error; correct the cluster id or the
   * node id.
   */
  REGISTRATION_FAILED: true
  /**
   * A schema registry returned an error, with an HTTP status and the code of the registry. Remedy: The message has the
   * text of the registry; 429 and 5xx were retried.
   */
  REGISTRY_REFUSED: true
  /**
   * No address of a schema registry responded in time. Remedy: Check `url`; retried automatically within `retries` and
   * `timeoutMs`.
   */
  REGISTRY_UNREACHABLE: true
  /**
   * The store of tiered storage returns other bytes than were written, or an object that cannot be read. Remedy:
   * Retried automatically; restore the object that the message names if the error persists.
   */
  REMOTE_CORRUPT: true
  /**
   * The store of tiered storage lacks an object of a segment. Remedy: Check that all brokers name the same store and
   * prefix, and that no lifecycle rule deletes objects.
   */
  REMOTE_NOT_FOUND: true
  /**
   * The store of tiered storage is away, slow or full, or refuses a request. Remedy: Retried automatically, and local
   * segments are kept; the message has the reason.
   */
  REMOTE_UNAVAILABLE: true
  /**
   * A request got no response in time. Remedy: Retried automatically; raise `request.timeout.ms` for a slow network.
   */
  REQUEST_TIMEOUT: true
  /**
   * A broker refuses the credentials of a client, or does not prove that it knows them (SCRAM). Remedy: Correct the
   * credentials; a token function is called again for an expired token.
   */
  SASL_AUTHENTICATION_FAILED: true
  /** `sasl.jaas.config` is malformed. Remedy: The message has the reason, without the content. */
  SASL_CONFIG_INVALID: true
  /**
   * No token for OAUTHBEARER, no Kerberos ticket, or no credentials or region for Amazon MSK. Remedy: Check the
   * endpoint, the file, the profile or the function that the message names.
   */
  SASL_LOGIN_FAILED: true
  /**
   * A schema is invalid, has missing references, or cannot read another version. Remedy: Correct the schema or its
   * references.
   */
  SCHEMA_INVALID: true
  /**
   * A record was read before its schema was loaded. Remedy: Try again: consumers load schemas first, but the registry
   * was too slow. For bytes from other sources await `loadSchemas`.
   */
  SCHEMA_NOT_LOADED: true
  /** `--add-scram` of kafka-storage is malformed. Remedy: Correct the argument. */
  SCRAM_ARGUMENT_INVALID: true
  /**
   * A value does not match its schema, or bytes do not match their format. Remedy: Correct the value, or the producer
   * of the bytes.
   */
  SERIALIZATION_FAILED: true
  /**
   * The two sides do not agree on TLS, or one does not trust the certificate of the other. Remedy: Check the trust
   * store, the host name in the certificate, and the client certificate if one is required.
   */
  SSL_AUTHENTICATION_FAILED: true
  /**
   * Certificates or keys of `ssl.*` cannot be read. Remedy: Correct the setting or the file that the message names, or
   * its password.
   */
  SSL_STORE_INVALID: true
  /** A node was stopped during its start. Remedy: Start it again. */
  START_INTERRUPTED: true
  /** A checkpoint file cannot be parsed. Remedy: Delete the file; it is rebuilt. */
  STORAGE_CHECKPOINT_MALFORMED: true
  /** Two directories of `log.dirs` have the same `directory.id`. Remedy: Remove the copy from `log.dirs`. */
  STORAGE_DUPLICATE_DIRECTORY: true
  /** Two directories hold the same partition. Remedy: Move one of the two away. */
  STORAGE_DUPLICATE_LOG: true
  /** Another process uses the log directory. Remedy: Stop that process. */
  STORAGE_LOCKED: true
  /** A log was closed or deleted, or its directory failed. Remedy: Check the disk of that directory. */
  STORAGE_LOG_UNUSABLE: true
  /** A controller lacks committed metadata. Remedy: Restore it, or delete the files that the message names. */
  STORAGE_METADATA_DAMAGED: true
  /**
   * A directory of `log.dirs` has a metadata log but is not the metadata directory. Remedy: Name that directory first
   * in `log.dirs`, or in `metadata.log.dir`.
   */
  STORAGE_METADATA_ELSEWHERE: true
  /**
   * The metadata of the logs in `log.dirs` is gone. Remedy: Restore the directory with `__cluster_metadata-0`; to
   * start an empty cluster move the logs away.
   */
  STORAGE_METADATA_MISSING: true
  /** `meta.properties` is missing or malformed. Remedy: Format the directory, or restore the file. */
  STORAGE_META_PROPERTIES_INVALID: true
  /**
   * A log directory has no `meta.properties`: its disk is not mounted, or new. Remedy: Mount the disk, or run the
   * `kafka-storage format` of the message.
   */
  STORAGE_NOT_FORMATTED: true
  /** No directory of `log.dirs` can be used. Remedy: Repair a directory, or change `log.dirs`. */
  STORAGE_NO_DIRECTORY: true
  /** This broker does not have the log to move. Remedy: Find its broker with DescribeLogDirs. */
  STORAGE_NO_LOG: true
  /** kafka-storage failed. Remedy: The message names the missing option or the error. */
  STORAGE_TOOL: true
  /**
   * The data needs something that Odradek lacks, such as a remote store for tiered logs, or a newer `metadata.version`.
   * Remedy: Run the node with the program that wrote it; no log was changed.
   */
  STORAGE_UNSUPPORTED: true
  /** The log directory belongs to another node or cluster. Remedy: Correct `node.id` or `log.dirs`. */
  STORAGE_WRONG_NODE: true
  /**
   * A processor uses a store that it is not connected to, or a query reached an instance without the store. Remedy:
   * Name the store when you add the processor; the message has both names.
   */
  STORE_UNAVAILABLE: true
  /**
   * The reason of the signal of an async call whose streams task was closed or lost. Remedy: Nothing: the next owner of
   * the task processes the record again.
   */
  TASK_CLOSED: true
  /**
   * A command failed: an unknown option, a missing topic, an unreadable file. Remedy: The message has the reason;
   * `--help` lists the options.
   */
  TOOL_FAILED: true
  /**
   * A test of a topology reads a record when none is left. Remedy: Check `isEmpty()` first, or the output of the
   * topology.
   */
  TOPIC_EMPTY: true
  /** An embedded broker could not create a topic. Remedy: The message has Kafka's error. */
  TOPIC_NOT_CREATED: true
  /** The topology of a streams application contradicts itself. Remedy: The message names the processors or settings. */
  TOPOLOGY_INVALID: true
  /** No Kafka message has the name. Remedy: Correct the name. */
  UNKNOWN_MESSAGE: true
  /** A broker does not have the SASL mechanism. Remedy: Use one of those that the message names. */
  UNSUPPORTED_SASL_MECHANISM: true
  /** A message or feature has no such version. Remedy: Use a version that the message names. */
  UNSUPPORTED_VERSION: true
  /** Wrong arguments of a command. Remedy: See the message and `--help`. */
  USAGE: true
  /**
   * A broker with `zookeeper.connect` finds log directories or znodes of another cluster or broker. Remedy: The message
   * names the setting to correct, or the migration.
   */
  ZOOKEEPER_JOIN_REFUSED: true
  /**
   * The log or a snapshot of the ZooKeeper service is invalid. Remedy: Restore `dataDir` from a backup, or start with
   * an empty one.
   */
  ZOOKEEPER_LOG_INVALID: true
  /** A ZooKeeper service refuses a request of a command. Remedy: The message names the reason and the znode. */
  ZOOKEEPER_REFUSED: true
}

/** Errors of clients that have no number in Kafka's protocol. */
interface ClientCodes {
  /** Every client: no name in `bootstrap.servers` has an address. */
  NO_RESOLVABLE_BOOTSTRAP: true
  /** Every client: the client was used after `close()`. */
  CLIENT_CLOSED: true
  /** Producer: a record was not sent before its transaction was aborted. */
  TRANSACTION_ABORTED: true
  /** Consumer: `wakeup()` ended a poll or another waiting call. */
  WAKEUP: true
  /** Consumer: there is no committed offset, and `auto.offset.reset` is none. */
  NO_OFFSET_FOR_PARTITION: true
  /** Consumer: records that were read are gone from the log. */
  LOG_TRUNCATED: true
  /** Consumer: the call is not allowed in the current state. */
  ILLEGAL_STATE: true
  /** Consumer: a listener threw; `cause` has the error. */
  REBALANCE_LISTENER_FAILED: true
  /** Streams: stores on disk cannot be read or written. */
  STATE_STORE_FAILED: true
  /** Streams: another instance has stopped the application. */
  SHUTDOWN_REQUESTED: true
}

/** A client's error can also have the name of any error of Kafka. */
export type OdradekErrorCode = keyof OperationalCodes | keyof ClientCodes | (string & {})
