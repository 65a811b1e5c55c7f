// An area is a feature with all its sources and tests. Areas are defined by paths, because imports reach too far and
// do not show which tests spawn a broker. A file can be in several areas.

/** A path is in an area if it contains one of these fragments, which are separated by spaces. */
const FRAGMENTS: Readonly<Record<string, string>> = {
  streams: '/streams streams-',
  mirror: 'mirror',
  backup: 'backup commands/restore',
  outbox: 'outbox odradek/src/postgres.ts',
  queue: '/queue /share/ share- /job- delivery-at',
  iceberg: 'iceberg',
  cdc: 'postgres /keyed',
  connect:
    '/connect/ /connectors/ packages/plugins/connect-postgres/ packages/plugins/iceberg/ /connect- odradek/src/connect.ts examples/collaboration/',
  http: 'packages/foundation/http/ packages/services/rest-server/ server/src/rest/ ^test/http/ odradek/src/http/ odradek/test/http/ /live/ /live-',
  apply: '/apply /declar commands/export',
  deploy: '^deploy/ test/deploy/ build/image',
  zookeeper: 'zookeeper',
  registry: 'registry /schema/ /schema- commands/schema',
  tiered: 'tiered /remote packages/foundation/aws/',
  console:
    'packages/services/console/ server/src/console/ server/test/console- node-console odradek/test/console/ operations/test/console/ operations/shop/ test/operations/console-',
  security: 'security /restricted/ /access/ /authentication/ /tls/ /secure /certificates hostile',
  kafkajs: 'kafkajs',
  client: '/client/ packages/libraries/kafkajs/ packages/libraries/opentelemetry/ test/time/ test/values/',
  storage: 'packages/node/storage/ /disks/ /repair /crashes/ /disk-swap /damage cluster/copies/',
  groups: 'packages/node/coordinator/ /groups/ -groups. /group- /transactions /transaction-answers',
  cluster:
    'packages/node/raft/ packages/node/metadata/ packages/node/placement/ ^test/cluster/ test/deploy/hosts/ quorum /join/ /replica/',
  operations: '/operations/ /doctor',
  broker:
    'packages/node/broker/ packages/foundation/transport/ packages/foundation/protocol/ packages/foundation/config/ ^definitions/ ^test/broker/ ^test/support/ test/conformance/ test/goldens/',
  commands:
    '^test/commands/ ^test/operations/ ^test/apply/ packages/programs/cli/ packages/programs/odradek/ packages/programs/server/ packages/programs/embedded/ test/package/any-language/ ^python/ pyproject ^bin/ ^config/',
  foundation:
    'packages/foundation/base/ packages/foundation/java/ packages/foundation/world/ packages/foundation/testkit/',
  release: '/release/ scripts/build/ ^test/package/',
  house: 'test/house/ ^scripts/ ^bench/ ^examples/ .md'
}

export const AREAS: readonly string[] = Object.keys(FRAGMENTS)

/** `^` in a fragment stands for the start of the path. */
export function isInArea(path: string, area: string): boolean {
  return FRAGMENTS[area].split(' ').some((fragment) => `^${path}`.includes(fragment))
}

export const findAreas = (path: string): string[] => AREAS.filter((area) => isInArea(path, area))
