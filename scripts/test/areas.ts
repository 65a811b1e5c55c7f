// An area is a feature with all its sources and tests. Areas are defined by paths, because imports reach too far and
// do not show which tests spawn a broker. A test can be in several areas. A source file selects the first area that
// matches it, so features come before the packages that contain them.

/** A path is in an area if it contains one of these fragments, which are separated by spaces. */
const FRAGMENTS: Readonly<Record<string, string>> = {
  streams: '/streams streams-',
  mirror: 'mirror',
  backup: 'backup commands/restore',
  outbox: 'outbox odradek/src/postgres.ts',
  queue: '/queue /share/ share- /job- src/delivery/ broker/test/delivery/ delivery-at',
  iceberg: 'iceberg commands/table',
  cdc: 'postgres /keyed',
  connect:
    '/connect/ /connectors/ packages/connect-postgres/ packages/iceberg/ /connect- odradek/src/connect.ts examples/collaboration/',
  http: 'packages/http/ packages/rest-server/ server/src/rest/ ^test/rest/ odradek/src/http/ odradek/test/http/ /live/ /live-',
  apply: '/apply /declar commands/export',
  deploy: '^deploy/ test/deploy/ build/image',
  zookeeper: 'zookeeper commands/migrate',
  registry: 'registry /schema/ /schema- commands/schema',
  tiered: 'tiered /remote packages/aws/',
  console:
    'packages/console/ server/src/console/ server/test/console- node-console odradek/test/console/ operations/test/console/ operations/shop/',
  security: 'security /restricted/ /access/ /authentication/ /tls/ /secure /certificates hostile',
  kafkajs: 'kafkajs',
  client: '/client/ packages/kafkajs/ packages/opentelemetry/',
  storage: 'packages/storage/ /disks/ /repair /crashes/ /disk-swap /damage cluster/copies/',
  groups: 'packages/coordinator/ /groups/ -groups. /group- /transactions /transaction-answers',
  cluster: 'packages/raft/ packages/metadata/ packages/placement/ ^test/cluster/ test/hosts/ quorum /join/ /replica/',
  operations: '/operations/ /doctor',
  broker:
    'packages/broker/ packages/transport/ packages/protocol/ packages/config/ ^definitions/ test/interop/ test/conformance/ test/goldens/',
  commands:
    'packages/cli/ packages/odradek/ packages/server/ packages/embedded/ test/any-language/ ^python/ pyproject ^bin/ ^config/',
  foundation: 'packages/base/ packages/java/ packages/world/ packages/testkit/',
  release: '/release/ scripts/build/ interop/publish',
  house: 'test/house/ ^scripts/ ^bench/ ^examples/ .md'
}

export const AREAS: readonly string[] = Object.keys(FRAGMENTS)

/** `^` in a fragment stands for the start of the path. */
export function isInArea(path: string, area: string): boolean {
  return FRAGMENTS[area].split(' ').some((fragment) => `^${path}`.includes(fragment))
}

export function findArea(path: string): string | undefined {
  return AREAS.find((area) => isInArea(path, area))
}
