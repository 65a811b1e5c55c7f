// Temporary npm projects into which tests install the built packages.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { temporaryDir } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { ToolchainMissing } from '../support/toolchains.ts'

/** The parent folder of the projects. */
export const project = temporaryDir('published')

export const roundTrip = `
async function main() {
  const broker = await startKafka({ topics: ['orders'] })
  const kafka = new Kafka({ brokers: broker.bootstrapServers })
  const { offset } = await kafka.producer().send(topic('orders', { value: string() }), { value: 'three' })
  const consumer = kafka.consumer({ groupId: 'published', autoOffsetReset: 'earliest' })
  for await (const record of consumer.stream(topic('orders', { value: string() }))) {
    console.log(offset + ' ' + record.value)
    break
  }
  await consumer.close()
  await kafka.close()
  await broker[Symbol.asyncDispose]()
}
main()
`

/**
 * A project with the packages that npm installs for `wanted`; offline unless `args` allow a network. Unless they turn
 * scripts off, npm must not warn about any.
 */
export async function installed(
  name: string,
  wanted: readonly string[],
  args = ['--offline', '--omit=optional', '--ignore-scripts']
): Promise<string> {
  const folder = join(project, name)
  if (!existsSync(folder)) {
    mkdirSync(folder)
    writeFileSync(join(folder, 'package.json'), '{ "name": "empty", "private": true }\n')
  }
  const npm = ['install', '--prefix', folder, '--no-audit', '--no-fund', ...args, ...wanted]
  const { exitCode, stdout, stderr } = await runProcess('npm', npm, { timeoutMs: 600_000 })
  // Without a registry npm cannot fetch the build tools.
  if (/ENOTFOUND|ECONNREFUSED|ETIMEDOUT|EAI_AGAIN|ENOTCACHED/.test(stderr)) throw new ToolchainMissing(stderr)
  assert.equal(exitCode, 0, stdout + stderr)
  assert.doesNotMatch(stderr, /^npm warn.*scripts/im)
  return folder
}

/** Runs a program as a user's shell would: commands find this Node, and `node --test` prints its usual report. */
export async function runIn(program: string, args: string[]): Promise<string> {
  const env = { PATH: `${dirname(process.execPath)}${delimiter}${process.env.PATH}`, NODE_TEST_CONTEXT: undefined }
  const { exitCode, stdout, stderr } = await runProcess(program, args, { timeoutMs: 60_000, env })
  assert.equal(exitCode, 0, stdout + stderr)
  return stdout
}
