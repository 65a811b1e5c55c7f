// Checks the files of deploy/ with docker-compose, helm and systemd-analyze, if these are installed.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { brokerConfigDefinitions, settingsFromEnvironment } from '@odradek/config'

const deploy = join(import.meta.dirname, '../../deploy')
const isThere = (program: string, ...args: string[]) => spawnSync(program, args).status === 0
const run = (program: string, ...args: string[]) => {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8', cwd: deploy })
  assert.equal(status, 0, `${stdout}${stderr}`)
  return stdout
}
const composeFiles = globSync('compose*.yaml', { cwd: deploy })

function assertKnownSettings(text: string): void {
  const names = text.match(/KAFKA_[A-Z_]+(?=[:=,\n])/g) ?? []
  assert.ok(names.length > 10)
  const settings = settingsFromEnvironment(Object.fromEntries(names.map((name) => [name, ''])))
  assert.deepEqual(
    [...settings.keys()].filter((name) => !brokerConfigDefinitions.has(name)),
    []
  )
}

test('compose files use only settings that a node knows', () => {
  assertKnownSettings(composeFiles.map((file) => readFileSync(join(deploy, file), 'utf8')).join(''))
})

const compose = [['docker', 'compose'], ['docker-compose']].find((words) =>
  isThere(words[0], ...words.slice(1), 'version')
)
test('the compose files are read by docker compose', { skip: compose === undefined && 'no docker compose' }, () => {
  const [program, ...words] = compose ?? []
  for (const file of composeFiles)
    assert.match(run(program, ...words, '-f', file, 'config'), /KAFKA_ADVERTISED_LISTENERS/)
})

test('the chart is valid for one node and for several', { skip: !isThere('helm', 'version') && 'no helm' }, () => {
  run('helm', 'lint', '--strict', 'helm/odradek')
  const rendered = (...settings: string[]) =>
    run('helm', 'template', 'shop', 'helm/odradek', '--namespace', 'data', ...settings.flatMap((one) => ['--set', one]))
  const three = rendered('config.log\\.retention\\.hours=24', 'console.enabled=true', 'schemaRegistry.enabled=true')
  assert.match(three, /KAFKA_ODRADEK_SCHEMA_REGISTRY_LISTENER/)
  assert.match(
    three,
    /1@shop-odradek-0\.shop-odradek-nodes\.data\.svc:9093,2@shop-odradek-1\.[^,]*,3@shop-odradek-2\.shop-odradek-nodes\.data\.svc:9093"/
  )
  assert.match(three, /name: KAFKA_LOG_RETENTION_HOURS\n +value: "24"/)
  assertKnownSettings(three)
  assert.deepEqual(new Set(three.match(/(?<=image: "?)[^\s"]+/g)), new Set([`odradek:${VERSION}`]))
  assert.match(three, /readinessProbe: \{ httpGet: \{ path: \/ready, port: 9464 /)
  // JSON has the same numbers as a file of values.
  const config = JSON.stringify({ 'log.segment.bytes': 1_073_741_824, 'min.insync.replicas': 1 })
  const sized = run('helm', 'template', 'shop', 'helm/odradek', '--set-json', `config=${config}`)
  assert.match(sized, /KAFKA_LOG_SEGMENT_BYTES\n +value: "1073741824"/)
  assert.deepEqual(sized.match(/(?<=KAFKA_MIN_INSYNC_REPLICAS\W+value: )"\d"/g), ['"1"'])
  assert.match(rendered('replicas=1'), /KAFKA_CONTROLLER_QUORUM_VOTERS\s+value: "1@[^,"]*"/)

  assert.doesNotMatch(three, /ODRADEK_HTTP|8082/)
  assert.throws(() => rendered('http.enabled=true'), /http.enabled needs sasl.secretName/)
  const open = rendered('http.enabled=true', 'http.config.allow\\.anonymous=true', 'http.secretName=keys')
  assert.match(open, /KAFKA_ODRADEK_HTTP_LISTENER\n +value: "0.0.0.0:8082"/)
  assert.match(open, /KAFKA_ODRADEK_HTTP_ALLOW_ANONYMOUS\n +value: "true"/)
  assert.match(open, /KAFKA_ODRADEK_HTTP_HOST_NAMES\n +value: "shop-odradek.data,shop-odradek.data.svc,/)
  assert.match(open, /secretRef: \{ name: "keys" \}.*name: http, port: 8082|name: http, port: 8082.*secretRef/s)
})

test('the pods of the chart are restricted, and take TLS, SASL, pull secrets and ids from values', {
  skip: !isThere('helm', 'version') && 'no helm'
}, () => {
  const rendered = (values: string) =>
    run('helm', 'template', 'shop', 'helm/odradek', '--set', `console.enabled=true,${values}`)
  const secured = rendered('tls.secretName=certs,sasl.secretName=admin,imagePullSecrets[0].name=pull')
  for (const field of [
    'allowPrivilegeEscalation: false',
    'readOnlyRootFilesystem: true',
    'runAsNonRoot: true',
    'type: RuntimeDefault',
    '- ALL',
    '- name: pull',
    'mountPath: /tmp'
  ])
    assert.equal(secured.split(field).length - 1, 2, field)
  assert.match(secured, /value: "CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL"/)
  assert.doesNotMatch(
    rendered('podSecurityContext.runAsUser=null,podSecurityContext.fsGroup=null'),
    /runAsUser|fsGroup:/
  )
})

test('the name of an image may have a registry, a port and a tag', async () => {
  const { imageNames } = await import(join(deploy, '../scripts/build/image-names.mjs'))
  const qualify = (name: string) => imageNames(name, '2.0.0').map(({ qualified }: { qualified: string }) => qualified)

  assert.deepEqual(qualify('odradek'), ['docker.io/library/odradek:2.0.0', 'docker.io/library/odradek:latest'])
  assert.deepEqual(qualify('team/odradek:1.0'), ['docker.io/team/odradek:1.0'])
  assert.deepEqual(qualify('registry.example:5000/odradek'), [
    'registry.example:5000/odradek:2.0.0',
    'registry.example:5000/odradek:latest'
  ])
})

test('the systemd unit is valid', { skip: !isThere('systemd-analyze', '--version') && 'no systemd' }, () => {
  run('systemd-analyze', 'verify', '--man=no', join(deploy, 'odradek.service'))
})

test('the guide, for readers without a checkout, has the settings of the systemd unit', () => {
  const listSettings = (unit: string) => unit.match(/^(?!Description|Documentation)(\w+=.*|\[\w+])$/gm)
  const guide = readFileSync(join(deploy, '../docs/operate/deploy/containers.md'), 'utf8')

  assert.deepEqual(
    listSettings(/<<END\n(.*?)\nEND/s.exec(guide)?.[1] ?? ''),
    listSettings(readFileSync(join(deploy, 'odradek.service'), 'utf8'))
  )
})
