// Elasticsearch or OpenSearch on loopback: the small distributions that their makers publish on Maven Central.
import { spawn } from 'node:child_process'
import { cp, mkdir, rm } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { installed, type LocalServer, run, serve } from './local-server.ts'

const JAVA_OPTIONS = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-Dlog4j2.disable.jmx=true']
const PRODUCTS = {
  elasticsearch: {
    version: '8.19.21',
    prefix: 'es',
    parts: ['modules/apm', 'modules/x-pack-core', 'modules/x-pack-security'],
    // The launcher starts the server in a second JVM, which ends with it.
    program: [
      '-Dcli.name=server',
      '-Dcli.libs=lib/tools/server-cli',
      '-Des.distribution.type=tar',
      'org.elasticsearch.launcher.CliToolLauncher',
      '-Expack.security.enabled=false'
    ]
  },
  opensearch: {
    version: '3.6.0',
    prefix: 'opensearch',
    parts: ['agent'],
    program: ['-javaagent:agent/opensearch-agent.jar', 'org.opensearch.bootstrap.OpenSearch']
  }
}
const NOBODY = 65534
const SETTINGS = [
  'discovery.type=single-node',
  'network.host=127.0.0.1',
  'http.port=0',
  'transport.port=0',
  'cluster.routing.allocation.disk.threshold_enabled=false'
]

export async function startElasticsearch(
  signal?: AbortSignal,
  settings: readonly string[] = [],
  product: keyof typeof PRODUCTS = 'elasticsearch'
): Promise<LocalServer> {
  const { version, prefix, parts, program } = PRODUCTS[product]
  const release = `${product}-${version}`
  const download = await installed(release, async (cwd) => {
    const artifact = `org.${product}.distribution.integ-test-zip:${product}:${version}:zip`
    await run('mvn', ['-q', '-B', 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${cwd}`], {
      cwd,
      signal
    })
    const needed = ['bin', 'config', 'lib', 'modules/transport-netty4', ...parts].map((part) => `${release}/${part}`)
    await run('jar', ['xf', `${release}.zip`, ...needed], { cwd, signal })
    await rm(join(cwd, `${release}.zip`))
  })
  // Elasticsearch must not run as root, and another user may have no access to root's TMPDIR.
  const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : undefined
  const start = async (home: string) => {
    await cp(join(download, release), home, { recursive: true })
    for (const name of ['logs', 'plugins', 'tmp']) await mkdir(join(home, name))
    if (user !== undefined) await run('chown', ['-R', String(NOBODY), home], { cwd: home })
    const paths = [
      `-D${prefix}.path.home=${home}`,
      `-D${prefix}.path.conf=${home}/config`,
      `-Djava.io.tmpdir=${home}/tmp`,
      '-cp',
      [`${home}/lib/*`, `${home}/lib/cli-launcher/*`].join(delimiter)
    ]
    const options = [...SETTINGS, ...settings].map((setting) => `-E${setting}`)
    return spawn('java', [...JAVA_OPTIONS, ...paths, ...program, ...options], {
      cwd: home,
      env: {
        ...process.env,
        ES_JAVA_OPTS: JAVA_OPTIONS.join(' '),
        ES_TMPDIR: `${home}/tmp`,
        LIBFFI_TMPDIR: `${home}/tmp`
      },
      signal,
      ...user
    })
  }
  return serve(/HttpServerTransport.*publish_address \{127\.0\.0\.1:(\d+)\}/, start, user && '/tmp')
}
