// What installs, upgrades and rollbacks do to a declared user.
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { allowing, topic, user } from '../../apply/resources.ts'
import { SERVICE } from './kubelet.ts'
import { CHART, type Release, WAIT } from './release.ts'

const declareUser = (password: string, ...operations: string[]): string =>
  user('shop', {
    authentication: { type: 'scram-sha-512', password },
    ...allowing(...operations.map((operation) => `${operation} topic orders`))
  })

function createValues(...operations: string[]) {
  const documents = [
    topic('orders', 'partitions: 2'),
    declareUser(`\${directory:/etc/kafka/passwords:shop}`, ...operations)
  ]
  return {
    replicas: 1,
    sasl: { secretName: 'admin' },
    apply: { secretName: 'users', resources: documents.map((text) => parse(text)) }
  }
}

function produceCommand(password: string): string {
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username=shop password=${password};`
  return `echo x | odradek produce orders -b ${SERVICE}:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X 'sasl.jaas.config=${login}'`
}

async function createSecrets(release: Release): Promise<void> {
  await release.setSecret('admin', { password: 'secret' })
  await release.setSecret('users', { shop: 'first' })
}

async function deploy({ api }: Release, chart: string, values: object): Promise<void> {
  const file = join(api.host.folder, 'values.json')
  writeFileSync(file, JSON.stringify(values))
  await api.helm('upgrade', '--install', 'shop', chart, ...WAIT, '--wait-for-jobs', `--values=${file}`)
}

async function applyByHand(release: Release, ...operations: string[]): Promise<void> {
  const file = declareUser(`\${env:NEW}`, ...operations)
  await release.exec(
    `NEW=manual odradek apply - -b ${SERVICE}:9092 --command-config /tmp/client.properties <<'END'\n${file}END`
  )
}

/** The application writes with this password, and has exactly these permissions. */
async function assertAccess(release: Release, password: string, operations: string[]): Promise<void> {
  await release.exec(produceCommand(password))
  assert.deepEqual((await release.odradek('export users')).match(/\b(Alter|Read|Write)\b/g)?.sort(), operations)
  console.log(`${Math.round(process.uptime())} s: ${password}, ${operations}`)
}

export async function manualChanges(release: Release): Promise<void> {
  const values = { ...createValues('Alter'), global: { storageClass: 'fast' } }
  await createSecrets(release)
  await deploy(release, release.packChart('0.11'), values)
  await applyByHand(release, 'Write')

  await deploy(release, CHART, values)
  await release.upgrade()
  await assertAccess(release, 'manual', ['Write'])

  await release.setSecret('users', { shop: 'second' })
  await deploy(release, CHART, createValues('Alter', 'Read'))
  await assertAccess(release, 'second', ['Read', 'Write'])

  await release.api.helm('rollback', 'shop', ...WAIT)
  await assertAccess(release, 'second', ['Write'])
}

export async function enforcement(release: Release): Promise<void> {
  const values = createValues('Write')
  const enforced = { ...values, apply: { ...values.apply, enforce: true } }
  await createSecrets(release)
  await deploy(release, release.packChart('0.11'), enforced)
  await release.setSecret('users', { shop: 'second' })

  const steps = [
    () => release.upgrade(),
    () => deploy(release, CHART, enforced),
    () => release.api.helm('rollback', 'shop', '1', ...WAIT)
  ]
  for (const step of steps) {
    await applyByHand(release, 'Read')
    await step()
    await assertAccess(release, 'second', ['Write'])
  }
}

/** The application is a Job that retries until it can write, so Helm holds the hooks back until then. */
export async function subchartUnderWait(release: Release): Promise<void> {
  const parent = join(release.api.host.folder, 'parent')
  const { podSecurityContext, securityContext } = parse(readFileSync(join(CHART, 'values.yaml'), 'utf8'))
  const container = {
    name: 'app',
    image: 'odradek',
    securityContext,
    command: ['bash', '-c'],
    args: [`until ${produceCommand('{{ .Values.password }}')}; do sleep 3; done`],
    volumeMounts: [{ name: 'tmp', mountPath: '/tmp' }]
  }
  const spec = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    securityContext: podSecurityContext,
    containers: [container],
    volumes: [{ name: 'tmp', emptyDir: {} }]
  }
  const job = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'app-{{ .Release.Revision }}' },
    spec: { template: { spec } }
  }
  cpSync(CHART, join(parent, 'charts/odradek'), { recursive: true })
  mkdirSync(join(parent, 'templates'))
  writeFileSync(join(parent, 'Chart.yaml'), 'apiVersion: v2\nname: parent\nversion: 1.0.0')
  writeFileSync(join(parent, 'templates/app.yaml'), JSON.stringify(job))

  await createSecrets(release)
  await deploy(release, parent, { password: 'first', odradek: createValues('Alter', 'Write') })
  await applyByHand(release, 'Alter', 'Read', 'Write')

  await release.setSecret('users', { shop: 'second' })
  await deploy(release, parent, { password: 'second', odradek: createValues('Write') })
  await assertAccess(release, 'second', ['Read', 'Write'])
}
