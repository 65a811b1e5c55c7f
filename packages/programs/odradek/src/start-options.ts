// The options of `odradek start`, in a small module, so that completion does not load the broker.
export const LOG_LEVELS: readonly string[] = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR']

export const startOptions = {
  config: { value: 'FILE', help: 'a Kafka server.properties file (default: a single development node)' },
  override: { value: 'KEY=VALUE', isMany: true, help: 'override a broker setting; can be repeated' },
  apply: {
    value: 'FILE',
    isMany: true,
    help: 'create any missing topics, users and schemas declared in this file or directory'
  },
  data: { value: 'DIR', help: 'the data directory, which is formatted if it is new (default: ./data)' },
  port: { value: 'N', help: 'the client port; the controller uses the next port (default: 9092)' },
  host: {
    value: 'ADDRESS|NAME',
    help: 'the address to listen on (default: 127.0.0.1; 0.0.0.0 for all interfaces), or a host name to advertise while listening on all interfaces'
  },
  brokers: {
    value: 'N',
    help: 'start a local cluster of N brokers, one process each, on ports starting at --port (default: 1)'
  },
  cores: { value: 'N|all', help: 'run one node with a broker on each of N cores, on ports 10 apart (default: 1)' },
  join: { value: 'HOST:PORT', help: 'join the cluster that this broker belongs to' },
  voter: { help: 'act as a controller in a multi-machine quorum; use it on the first node and on two nodes that join' },
  replace: { value: 'ID', help: 'with --join: take over the id, replicas, voter role, rack and cores of a dead node' },
  'command-config': { value: 'FILE', help: "with --join: the client properties of the cluster's administrator" },
  'dry-run': { help: 'with --join: check that this machine can join, without changing anything' },
  tier: { value: 'URL|DIR', help: 'enable tiered storage at s3://bucket/prefix or in a directory' },
  ephemeral: { help: 'keep everything in memory' },
  secure: {
    help: 'enable TLS, password authentication and ACLs, and create an admin user with a client properties file'
  },
  insecure: { help: 'serve data that was secured without passwords and ACLs; needed only once' },
  console: {
    value: 'PORT|off',
    help: 'the local port of the web console (default: 9080, or a free port if 9080 is in use)'
  },
  http: { help: 'serve topics over HTTP at 127.0.0.1:8082, for browsers, functions and clients of a REST proxy' },
  'log-level': { value: 'LEVEL', choices: LOG_LEVELS, help: 'TRACE, DEBUG, INFO, WARN or ERROR' },
  help: { help: 'show this help' }
} as const
