// A secured cluster from a released chart is upgraded and rolled back, rotates its credentials, and scales, under load.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LATEST_RELEASE } from '../../release/releases.ts'
import { buildImage } from '../container.ts'
import { LibrdkafkaLoad } from '../hosts/programs.ts'
import { SERVICE } from './kubelet.ts'
import { type Release, WAIT } from './release.ts'

/** As from a file, with characters that JAAS and the shell treat specially. */
const NEW_PASSWORD = 'se"c\\o $nd&\n'

function declare(...topics: string[]): string {
  const resource = (kind: string, name: string, spec: object) => ({
    apiVersion: 'kafka.strimzi.io/v1',
    kind,
    metadata: { name },
    spec
  })
  const allow = (type: string, name: string) => ({ resource: { type, name }, operations: ['All'] })
  const resources = [
    ...topics.map((name) => resource('KafkaTopic', name, { partitions: 3, replicas: 3 })),
    resource('KafkaUser', 'alice', {
      authentication: { type: 'scram-sha-512', password: `\${directory:/etc/kafka/passwords:alice}` },
      authorization: { type: 'simple', acls: [allow('group', '*'), ...topics.map((name) => allow('topic', name))] }
    })
  ]
  return `--set-json=apply.resources=${JSON.stringify(resources)}`
}

/** The contents of a TLS Secret from a new certificate authority. */
function createTlsSecret(cwd: string, name: string): Record<string, string> {
  const create = (file: string, options: string) => {
    const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -keyout ${file}.key -out ${file}.crt ${options}`
    execFileSync('openssl', args.split(' '), { cwd, stdio: 'pipe' })
  }
  create('ca', `-subj /CN=${name}`)
  const names = `subjectAltName=DNS:${SERVICE},DNS:*.shop-odradek-nodes.data.svc`
  create('tls', `-subj /CN=nodes -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext ${names}`)
  return Object.fromEntries(
    ['ca.crt', 'tls.crt', 'tls.key'].map((file) => [file, readFileSync(join(cwd, file), 'utf8')])
  )
}

/** Installs three nodes, and starts the load. Its client also trusts the authority of `newTls`. */
async function installSecured(release: Release, chart: string, ...args: string[]) {
  const { api } = release
  const { folder } = api.host
  const [oldTls, newTls] = ['old', 'new'].map((name) => createTlsSecret(folder, name))
  const bundle = oldTls['ca.crt'] + newTls['ca.crt']
  await release.setSecret('tls', oldTls)
  await release.setSecret('admin', { password: 'first' })
  await release.setSecret('users', { alice: 'hers' })

  const values =
    'tls.secretName=tls,sasl.secretName=admin,apply.secretName=users,config.offsets\\.topic\\.num\\.partitions=3'
  await api.helm('install', 'shop', chart, ...WAIT, `--set=${values}`, declare('orders', 'payments'), ...args)

  writeFileSync(join(folder, 'bundle.pem'), bundle)
  const load = new LibrdkafkaLoad(api.host, 'orders', {
    'bootstrap.servers': `${SERVICE}:9092`,
    'security.protocol': 'SASL_SSL',
    'ssl.ca.location': join(folder, 'bundle.pem'),
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.username': 'alice',
    'sasl.password': 'hers'
  })
  await load.progress()
  return { load, oldTls, newTls, bundle }
}

export async function upgradeAndRollback(release: Release): Promise<void> {
  const { api, kubelet } = release
  const image = join(api.host.folder, 'released-image')
  buildImage(image, LATEST_RELEASE)
  // The sources can equal the latest release, so a file tells the images apart.
  writeFileSync(join(image, 'released'), '')
  kubelet.images.set('odradek:released', image)
  const { load } = await installSecured(release, release.packChart('latest'), '--set=image.tag=released')

  const runsRelease = async () => /^released$/m.test(await release.exec('ls /'))
  const roll = async (change: () => Promise<string>): Promise<boolean> => {
    const before = kubelet.brokerStartCount
    await change()
    assert.deepEqual([kubelet.brokerStartCount - before, kubelet.ready.size], [3, 3])
    await load.progress()
    await release.odradek('doctor')
    return await runsRelease()
  }
  assert.equal(await runsRelease(), true)
  assert.equal(await roll(() => release.upgrade('--set=image.tag=')), false)
  assert.equal(await roll(() => api.helm('rollback', 'shop', '1', ...WAIT)), true)

  await load.finish()
  await assertMinimumIsrHeld(release)
}

export async function securedUpgrade(release: Release): Promise<void> {
  const { kubelet } = release
  const { load, oldTls, newTls, bundle } = await installSecured(release, release.packChart('0.11'))
  const roll = async (...args: string[]): Promise<void> => {
    const before = kubelet.brokerStartCount
    await release.upgrade(...args)
    assert.deepEqual([kubelet.brokerStartCount - before, kubelet.ready.size], [3, 3])
    await load.progress()
  }
  // The chart of 0.11 can have the same pod template.
  await roll('--set=podAnnotations.rotation=0')

  await release.setSecret('admin', { password: NEW_PASSWORD })
  assert.match(await release.refusedUpgrade('--set=podAnnotations.rotation=early'), /alternatePassword/)
  const steps: Record<string, string>[][] = [
    [
      { password: 'first', alternatePassword: NEW_PASSWORD },
      { ...oldTls, 'ca.crt': bundle }
    ],
    [
      { password: NEW_PASSWORD, alternatePassword: 'first' },
      { ...newTls, 'ca.crt': bundle }
    ],
    [{ password: NEW_PASSWORD }, newTls]
  ]
  for (const [index, [admin, tls]] of steps.entries()) {
    await release.setSecret('admin', admin)
    await release.setSecret('tls', tls)
    await roll(`--set=podAnnotations.rotation=${index + 1}`)
  }
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username=admin password=first;'
  await assert.rejects(
    release.odradek(`cluster info --set 'sasl.jaas.config=${login}'`),
    /Invalid username or password/
  )

  await scaleOutAndBack(release)
  await load.progress()
  await load.finish()
  await assertMinimumIsrHeld(release)
}

async function scaleOutAndBack(release: Release): Promise<void> {
  const before = release.kubelet.brokerStartCount
  assert.match(await release.odradek('export users'), /payments/)
  await release.upgrade('--set=replicas=5', declare('orders', 'refunds'))
  assert.doesNotMatch(await release.odradek('export users'), /payments/)
  assert.match(await release.odradek('topic ls'), /refunds/)
  await release.odradek('cluster balance')

  const steps = await release.refusedUpgrade('--set=replicas=3')
  await release.followSteps(steps, 'odradek cluster balance')
  await release.upgrade('--set=replicas=3')
  await release.followSteps(steps, 'odradek node remove')
  assert.deepEqual((await release.odradek('node ls -o table')).match(/^\d+/gm), ['1', '2', '3'])
  assert.equal(release.kubelet.brokerStartCount - before, 2, 'scaling and applying restart no broker')
}

/** The metadata log has every ISR that a partition ever had. */
async function assertMinimumIsrHeld(release: Release): Promise<void> {
  const file = '/var/lib/kafka/data/logs/__cluster_metadata-0/00000000000000000000.log'
  const changes = await release.exec(`kafka-dump-log --cluster-metadata-decoder --files ${file} | grep '"isr"'`)
  const sizes = Array.from(changes.matchAll(/"isr":(\[.*?])/g), ([, isr]) => JSON.parse(isr).length)
  console.log(`${sizes.length} ISR changes`)
  assert.equal(Math.min(...sizes), 2, changes)
}
