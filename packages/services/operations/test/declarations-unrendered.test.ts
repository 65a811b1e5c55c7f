// Input that another tool must render is refused with that tool's command. Input that only resembles it is accepted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseDeclarations } from '../src/apply/index.ts'

type Files = Record<string, string>

const ENC = 'ENC[AES256_GCM,data:aGk=,iv:aXY=,tag:dGFn,type:str]'
const sops = { mac: ENC }
const document = (kind: string, fields: object, name = 'ann') =>
  JSON.stringify({
    apiVersion: kind.startsWith('Kafka') ? 'kafka.strimzi.io/v1' : 'v1',
    kind,
    metadata: { name },
    ...fields
  })
const password = { valueFrom: { secretKeyRef: { name: 'ann', key: 'password' } } }
const USER = document('KafkaUser', { spec: { authentication: { type: 'scram-sha-512', password } } })
const secret = (value: string): Files => ({ s: document('Secret', { stringData: { password: value } }) })
const connector = (value: string): Files => ({
  c: document('KafkaConnector', { spec: { class: 'A', config: { value } } })
})
const kustomization = (text: string): Files => ({ 'kustomization.yaml': `resources: [user.yaml]\n${text}` })
const OPAQUE_SECRET = { s: document(ENC, { apiVersion: ENC, data: { password: ENC }, sops }, ENC) }

function parse(files: Files, env: Record<string, string> = { ANN_PASSWORD: 'real' }) {
  const texts = Object.entries({ 'user.yaml': USER, ...files }).map(([name, text]) => ({
    file: `k/${name}`,
    text,
    isInFolder: true
  }))
  return parseDeclarations(texts, { env })
}

test('unrendered input is refused with the command that renders it', () => {
  const inputsByCommand: Record<string, Files[]> = {
    'sops --decrypt k/': [
      secret(ENC),
      connector(ENC),
      { s: document('Secret', { data: { password: ENC }, sops }) },
      { s: document('Secret', { data: { password: btoa(ENC) } }) },
      { s: document(ENC, { apiVersion: ENC, sops }, ENC) },
      { t: document('KafkaTopic', { spec: { partitions: ENC }, sops }) }
    ],
    'kubectl kustomize k |': [
      'patches: [{ path: user.yaml }]',
      'patches: [{ path: ../elsewhere.yaml }]',
      'patches: [{ patch: x, target: { kind: Kafka.* } }]',
      'patchesStrategicMerge: [user.yaml]',
      'patchesJson6902: [{ path: p, target: { kind: KafkaUser } }]',
      'namePrefix: prod-',
      'components: [../c]',
      'replacements: [{ path: r }]',
      'commonAnnotations: { strimzi.io/managed: "false" }',
      'secretGenerator: [{ name: ann, behavior: replace }]'
    ].map(kustomization),
    'helm template': [
      secret('{{ .Values.p }}'),
      connector('{{ .Values.url }}'),
      { u: document('KafkaUser', {}, '{{ name }}') },
      { 'Chart.yaml': 'apiVersion: v2' }
    ],
    envsubst: [
      secret(`\${P}`),
      secret('$ANN_PASSWORD'),
      connector(`db://\${DB_HOST}`),
      { u: document('KafkaUser', {}, `\${env}-app`) }
    ],
    'argocd-vault-plugin': [secret('<path:a/b#c>')],
    'vals eval': [secret('ref+vault://a#b')],
    'ansible-vault': [secret('$ANSIBLE_VAULT;1.1;AES256\n3132')],
    jinja2: [{ t: '{% if a %}\nkind: KafkaTopic\n{% endif %}' }],
    ytt: [{ t: `#@overlay/match by=overlay.all\n${USER}` }]
  }
  for (const [command, inputs] of Object.entries(inputsByCommand)) {
    for (const files of inputs)
      assert.throws(
        () => parse(files),
        ({ message }: Error) => message.includes(command),
        JSON.stringify(files)
      )
  }
  assert.throws(() => parse(OPAQUE_SECRET, {}), /sops --decrypt k/)
  assert.throws(() => parse({}, { ANN_PASSWORD: ENC }), /password is encrypted with SOPS/)
  assert.throws(() => parse({ s: document('SealedSecret', {}) }, {}), /kubectl get secret ann -o yaml/)
})

test('sources that cannot affect a declared resource are accepted', () => {
  for (const files of [
    OPAQUE_SECRET,
    kustomization('namespace: kafka\ncommonLabels: { a: b }\npatches: []'),
    kustomization('patches: [{ patch: x, target: { kind: Deployment } }]'),
    { ...kustomization('patches: [{ path: d }]'), d: document('Deployment', {}) },
    { s: document('Secret', { stringData: { password: ENC }, sops }, 'database') },
    { s: document('SealedSecret', {}) },
    ...[`\${topic}`, `\${env:DB_HOST}`, '{{key}}', '$1'].map(connector)
  ]) {
    assert.equal(parse(files).users[0].password, 'real')
  }
})

test('a transformer is refused only if it can change what would be applied', () => {
  const named = {
    'user.yaml': document('KafkaTopic', { spec: { topicName: 'orders' } }),
    d: document('Deployment', {})
  }
  const unnamed = { 'user.yaml': document('KafkaTopic', {}) }
  const replacing = (kind: string) =>
    `replacements: [{ source: { kind: KafkaTopic }, targets: [{ select: { kind: ${kind} } }] }]`
  const cases: [string, Files, boolean][] = [
    ['namePrefix: prod-', named, true],
    ['nameSuffix: -prod', { ...named, ...secret('unused') }, true],
    ['namePrefix: ""', unnamed, true],
    ['namePrefix: prod-', unnamed, false],
    ['nameSuffix: -prod', { 'user.yaml': connector('a').c }, false],
    [replacing('Deployment'), named, true],
    [replacing('KafkaTopic'), named, false],
    [replacing('null'), named, false],
    ['patches: [{ patch: x, target: { kind: Secret } }]', named, true],
    ['patches: [{ patch: x, target: { kind: Secret } }]', {}, false],
    ['secretGenerator: [{ name: database, behavior: merge }]', named, true]
  ]
  for (const [text, files, isAccepted] of cases) {
    const read = () => parse({ ...files, ...kustomization(text) })
    if (isAccepted) assert.doesNotThrow(() => assert.deepEqual(read().topics, parse(files).topics), text)
    else assert.throws(read, /kubectl kustomize/, text)
  }
})

test('a kustomization affects only the resources that it includes', () => {
  const read = (resources: string, base = 'd') =>
    parse({
      'web/kustomization.yaml': `namePrefix: web-\nresources: [${resources}]`,
      'base/kustomization.yaml': `resources: [${base}]`,
      'base/d': document('Deployment', {})
    })
  assert.equal(read('../base').users[0].name, 'ann')
  assert.throws(() => read('../user.yaml'), /kubectl kustomize/)
  assert.throws(() => read('../base', '../user.yaml, ../web'), /kubectl kustomize/)
  assert.throws(() => read('../../unread'), /kubectl kustomize/)
})

test('a password that only resembles a placeholder is accepted', () => {
  for (const value of ['$ecret', 'a{{b', 'ENC[x]', 'a<b>', '$3CR3T_26', `\${9x!k}`, '$(4u)', '<x7Kq92mZ>', '{{7#k}}'])
    assert.equal(parse(secret(value)).users[0].password, value)
})

test('an annotation marks the password of a Secret as literal, unless it is encrypted', () => {
  const metadata = { name: 'ann', annotations: { 'kustomize.toolkit.fluxcd.io/substitute': 'disabled' } }
  const literal = (value: string) => parse({ s: document('Secret', { metadata, stringData: { password: value } }) })
  for (const value of ['$TOP_SECRET', '<password>', '<s3-password2>', `\${P:-a}`, '{{.Values.p}}', '{{password}}']) {
    assert.throws(() => parse(secret(value)), /substitute: disabled/)
    assert.equal(literal(value).users[0].password, value)
  }
  assert.throws(() => literal(ENC), /sops --decrypt/)
})

test('a base outside the input is reported as skipped', () => {
  assert.deepEqual(
    parse(kustomization('bases: [../base]')).skipped.map(({ place }) => place),
    [{ file: 'k/kustomization.yaml', line: 2 }]
  )
})

test('only a ConfigMap with the label odradek/apply contains resources', () => {
  const count = (labels: object) =>
    parse({ m: document('ConfigMap', { metadata: { labels }, data: { r: document('KafkaTopic', {}) } }) }).topics.length
  assert.deepEqual([count({ 'odradek/apply': 'true' }), count({})], [1, 0])
})
