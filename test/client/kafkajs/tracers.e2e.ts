// Real tracers record the same spans and add the same headers with the installed replacement as with kafkajs. They run
// in a network namespace that has only loopback.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { isolated, missingForIsolation } from '../../conformance/isolation.ts'
import { toolProject } from '../../package/tool-project.ts'
import { temporaryDir } from '../../support/brokers.ts'
import { sharedBuild } from '../../support/shared-build.ts'
import { repositoryRoot } from '../../support/toolchains.ts'

// Each tracer has its own installation, so that they need not agree on a version of the OpenTelemetry API.
const tracers = [
  { name: 'sentry', packages: ['@sentry/node@11.31.0'], header: 'sentry-trace', hooks: [] },
  {
    name: 'datadog',
    packages: ['dd-trace@6.24.0'],
    header: 'x-datadog-trace-id',
    hooks: ['--import=dd-trace/register.js']
  },
  {
    name: 'opentelemetry',
    // Later instrumentations need version 1.10 of the API, which the SDK does not accept yet.
    packages: [
      '@opentelemetry/api@1.9.1',
      '@opentelemetry/instrumentation-kafkajs@0.30.0',
      '@opentelemetry/sdk-trace-node@2.12.2'
    ],
    header: 'traceparent',
    hooks: ['--import=./opentelemetry-hook.mjs']
  }
]

function observe(folder: string, args: readonly string[]): { headers: string[][]; spans: string[] } {
  const command = [process.execPath, join(folder, 'observe.mjs'), import.meta.resolve('odradek'), ...args]
  return JSON.parse(execFileSync('unshare', isolated(temporaryDir('namespace'), command), { encoding: 'utf8' }))
}

describe('the package that replaces kafkajs', { skip: missingForIsolation() }, () => {
  const commonTools = ['@msgpack/msgpack@3.1.5', 'kafkajs@2.2.4']
  const own = `kafkajs@file:${sharedBuild()}/packs/odradek-kafkajs-2.2.4.tgz`

  for (const { name, packages, header, hooks } of tracers)
    test(`gets the spans and headers of ${name}`, async (t) => {
      const tools = [...commonTools, ...packages]
      const original = toolProject('tracers', { tools })
      const replaced = toolProject('tracers', { tools, own })
      const commonJs = [`--require=./${name}.cjs`, 'main.cjs']
      const expected = observe(original, commonJs)
      assert.ok(expected.headers[0].includes(header))
      assert.match(expected.spans.join('\n'), /(process|consume) orders < .*(send|produce) orders/)

      const ways = {
        'in CommonJS': commonJs,
        'where require cannot load ES modules': ['--no-experimental-require-module', ...commonJs],
        'in an ES module': [...hooks, `--import=./${name}.cjs`, 'main.mjs']
      }
      for (const [way, args] of Object.entries(ways))
        await t.test(way, () => assert.deepEqual(observe(replaced, args), expected))
    })

  test('has its declarations at kafkajs/types', () => {
    const replaced = toolProject('tracers', { tools: commonTools, own })
    const files = ['types.cts', 'types.mts']
    const program = `import type { Message } from 'kafkajs/types'\nexport const message: Message = { value: 'tea' }`
    for (const file of files) writeFileSync(join(replaced, file), program)
    const modules = join(repositoryRoot, 'node_modules')
    const options = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'node16', '--typeRoots', `${modules}/@types`]
    execFileSync(join(modules, '.bin/tsc'), [...options, ...files], { cwd: replaced, encoding: 'utf8' })
  })
})
