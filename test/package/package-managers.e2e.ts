// Every package, installed by the manual's command for each package manager, with its dependencies from the registry.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { startBroker } from '../support/brokers.ts'
import { kerberosProgram, startKdc } from '../support/kdc.ts'
import { sharedBuild } from '../support/shared-build.ts'
import { installationTools, otherRuntimes, toolchain } from '../support/toolchains.ts'
import { managedProject, manualCommands } from './package-managers.ts'
import { served } from './tarball.ts'

const dist = sharedBuild()

const logIn = (name: string): string => `
import { Kafka } from '${name}'
const kafka = new Kafka({ brokers: process.env.BROKERS, sasl: { mechanism: 'gssapi' } })
// Kerberos does not work with Plug'n'Play.
if (process.versions.pnp === undefined) await kafka.admin().listTopics()
await kafka.close()
`

/** The programs fail if a package, or a dependency that it needs for this, is unusable. */
const PROGRAMS: Readonly<Record<string, string>> = {
  odradek: logIn('odradek'),
  '@odradek/client': logIn('@odradek/client'),
  '@odradek/cli': "import.meta.resolve('@odradek/cli/package.json')",
  '@odradek/opentelemetry': "import '@odradek/opentelemetry'",
  '@odradek/schema-registry': `
import { avro, SchemaRegistry } from '@odradek/schema-registry'
await avro({ registry: new SchemaRegistry({ url: 'http://localhost:1' }), schema: { type: 'record', name: 'T', fields: [] } })`,
  '@odradek/kafkajs': "import { Kafka } from 'kafkajs'\nnew Kafka({ brokers: ['localhost:1'] }).producer()"
}

const COMMANDS: Readonly<Record<string, string>> = { odradek: 'odradek', '@odradek/cli': 'kafka-topics' }

const packages = readdirSync(dist)
  .filter((folder) => folder !== 'packs')
  .map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(dist, folder, 'package.json'), 'utf8'))
    return { name: String(name), tarball: join(dist, 'packs', `${name.replace(/^@(.*)\//, '$1-')}-${version}.tgz`) }
  })

function installCommand(manager: string, { name, tarball }: (typeof packages)[number]): string {
  const { fromTarball } = manualCommands(manager)
  if (name === '@odradek/kafkajs') return fromTarball.replace(/\S+$/, `kafkajs@file:${tarball}`)
  const command = fromTarball.replace('odradek@', `${name}@`).replace(`/path/to/odradek-${VERSION}.tgz`, tarball)
  // Yarn does not install peer dependencies.
  return name === '@odradek/opentelemetry' ? `${command} @opentelemetry/api` : command
}

/** The first large read from a segment file logs whether zero copy is in use. Node 26.0 has no node:ffi. */
async function checkZeroCopy(folder: string): Promise<void> {
  const args = [join(folder, 'node_modules/.bin/odradek'), 'start', '--data', join(folder, 'data')]
  const serve = (use: (kafka: Kafka) => Promise<unknown>) =>
    served(otherRuntimes().oldestNode, args, join(folder, 'cache'), async (brokers) => {
      await using kafka = new Kafka({ brokers })
      await use(kafka)
    })
  await serve((kafka) => kafka.producer().send('large', { value: Buffer.alloc(500_000) }))
  const output = await serve(async (kafka) => {
    for await (const _ of kafka.consumer({ groupId: 'reader', autoOffsetReset: 'earliest' }).stream('large')) break
  })
  assert.match(output, /send cached records with zero copy/)
}

test('the commands of the manual', async (t) => {
  const find = () => [installationTools(), kerberosProgram('krb5kdc')] as const
  const [tools] = toolchain(t, "The package managers from npm, and MIT's KDC", find) ?? []
  if (tools === undefined) return

  await using kdc = await startKdc()
  for (const principal of ['kafka/localhost', 'alice']) kdc.add(principal)
  kdc.run('kinit', '-c', 'cache', '-kt', 'alice.keytab', 'alice')
  const kerberos = { KRB5_CONFIG: kdc.config, KRB5RCACHEDIR: kdc.dir, KRB5CCNAME: join(kdc.dir, 'cache') }
  const login = `useKeyTab=true storeKey=true keyTab="${join(kdc.dir, 'kafka.keytab')}" principal="kafka/localhost"`
  await using broker = await startBroker({
    kind: 'odradek',
    env: kerberos,
    overrides: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.kerberos.service.name': 'kafka',
      'listener.name.plaintext.gssapi.sasl.jaas.config': `com.sun.security.auth.module.Krb5LoginModule required ${login};`
    }
  })

  for (const manager of Object.keys(tools.managers)) {
    for (const each of packages) {
      await t.test(`install ${each.name} with ${manager}`, async () => {
        const { folder, run } = managedProject(manager)
        await run(installCommand(manager, each))

        writeFileSync(join(folder, 'main.mjs'), PROGRAMS[each.name])
        const node = manager === 'Yarn 4' ? 'yarn node' : 'node'
        await run(`${node} main.mjs`, { ...kerberos, BROKERS: `localhost:${broker.port}` })
        if (each.name in COMMANDS)
          assert.match(await run(`${manualCommands(manager).exec} ${COMMANDS[each.name]} --version`), /\b4\.\d/)
        if (each.name === 'odradek' && manager === 'npm') await checkZeroCopy(folder)
      })
    }
  }
})
