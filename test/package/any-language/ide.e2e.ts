// The guide's Go and JUnit tests start their own broker, so they run without `odradek exec`, as in an IDE.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@odradek/server/free-port'
import { temporaryDir } from '../../support/brokers.ts'
import {
  apacheConsumerTestsClassPath,
  kafkaClassPath,
  repositoryRoot,
  run,
  toolchain
} from '../../support/toolchains.ts'

const guide = readFileSync(join(repositoryRoot, 'docs/testing/any-language.md'), 'utf8')
const folder = temporaryDir('ide')
for (const [, name, text] of guide.matchAll(/ave this as `(.+?)`:\n\n```\w+\n(.*?)^```/gms)) {
  writeFileSync(join(folder, name), text)
}

const JUNIT_RUNNER = `import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.*;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

public class Runner {
  public static void main(String[] args) {
    var listener = new SummaryGeneratingListener();
    var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(args[0]));
    LauncherFactory.create().execute(request.build(), listener);
    var summary = listener.getSummary();
    summary.getFailures().forEach(failure -> failure.getException().printStackTrace());
    System.out.println(summary.getTestsSucceededCount() + " passed");
    System.exit((int) summary.getTotalFailureCount());
  }
}`

/** Returns the output of a line that must succeed. The host shares its standard error, so it must have exited too. */
function shell(line: string, CLASSPATH?: string): string {
  const PATH = [dirname(process.execPath), join(repositoryRoot, 'bin'), process.env.PATH].join(delimiter)
  const env = { ...process.env, PATH, CLASSPATH, KAFKA_BOOTSTRAP_SERVERS: undefined }
  const { status, stdout, stderr, error } = spawnSync('sh', ['-c', line], {
    cwd: folder,
    env,
    encoding: 'utf8',
    timeout: 600_000
  })
  assert.deepEqual([status, error], [0, undefined], `${line}\n${stdout}${stderr}`)
  return stdout
}

test("the guide's TestMain starts a broker for plain go test", (t) => {
  if (toolchain(t, 'Go', () => run('go', ['version'])) === undefined) return
  for (const file of ['go.mod', 'go.sum']) cpSync(join(repositoryRoot, 'test/support/go', file), join(folder, file))
  assert.match(shell('go test -count=1 -v ./...'), /^--- PASS: TestOrder/m)
})

test("the guide's JUnit test starts its broker", (t) => {
  const classPath = toolchain(t, 'Java', () => [kafkaClassPath(), apacheConsumerTestsClassPath(), '.'].join(delimiter))
  if (classPath === undefined) return
  writeFileSync(join(folder, 'Runner.java'), JUNIT_RUNNER)
  assert.match(shell('javac -proc:none OrderTest.java Runner.java && java Runner OrderTest', classPath), /^1 passed$/m)
})

test('the guide names the Kafka release that Odradek matches', () => {
  const compatibility = readFileSync(join(repositoryRoot, 'COMPATIBILITY.md'), 'utf8')
  const [, release, level] =
    /matches Apache Kafka (\d+\.\d+).*?starts at feature level (\d+\.\d+)/s.exec(compatibility) ?? []
  assert.ok(guide.includes(`APIs of Apache Kafka ${release}`) && guide.includes(`behaves like ${level}`))
  const features = `sh -c 'kafka-features --bootstrap-server $KAFKA_BOOTSTRAP_SERVERS describe'`
  assert.match(shell(`odradek exec -- ${features}`), new RegExp(`metadata.version.*FinalizedVersionLevel: ${level}-`))
})

test("the guide's options fix the ports of the broker and the registry", async () => {
  const port = await freePort('127.0.0.1', 20)
  const [options] = /--port 9092 --override \S+:8081/.exec(guide) ?? ['']
  const fixed = options.replace('9092', `${port + 1}`).replace('8081', `${port}`)
  assert.equal(
    shell(`odradek exec ${fixed} -- printenv KAFKA_BOOTSTRAP_SERVERS SCHEMA_REGISTRY_URL`),
    `127.0.0.1:${port + 1}\nhttp://127.0.0.1:${port}\n`
  )
})
