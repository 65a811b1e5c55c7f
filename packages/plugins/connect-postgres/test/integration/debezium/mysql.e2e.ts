// The recipe of docs/connect/other-tools.md: MySQL, Debezium in Apache's worker, our broker, and our PostgreSQL sink.
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { startKafka } from 'odradek'
import { Shell } from '../../../../../../test/connect/shell.ts'
import { parseSteps, saveFiles } from '../../../../../../test/house/transcript.ts'
import { freePort } from '../../../../../../test/support/brokers.ts'
import { PASSWORD, postgresTest, soon } from '../../../../../../test/support/postgres/server.ts'
import { mySqlPrograms } from '../../../../../../test/support/programs.ts'
import {
  connectClassPath,
  debeziumMySqlPlugin,
  lightJava,
  repositoryRoot,
  toolchain
} from '../../../../../../test/support/toolchains.ts'

async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.kill(signal)) await once(child, 'exit')
}

async function startMySql(programs: string, folder: string) {
  const port = await freePort()
  const mysqld = join(programs, 'mysqld')
  const common = ['--no-defaults', `--user=${userInfo().username}`, `--datadir=${join(folder, 'mysql')}`]
  execFileSync(mysqld, [...common, '--initialize-insecure'], { stdio: 'pipe' })

  const setup = join(folder, 'setup.sql')
  writeFileSync(setup, `ALTER USER root@localhost IDENTIFIED BY '${PASSWORD}';\nCREATE DATABASE shop;\n`)
  const address = ['--bind-address=127.0.0.1', `--port=${port}`, '--socket=mysql.sock', '--mysqlx=OFF']
  const child = spawn(mysqld, [...common, ...address, `--init-file=${setup}`], { stdio: 'ignore' })
  return {
    port,
    client: `${programs}/mysql --no-defaults -h 127.0.0.1 -P ${port} -u root shop`,
    [Symbol.asyncDispose]: () => stop(child, 'SIGKILL')
  }
}

/** Maven has Apache Kafka's jars but not its scripts, so this one starts the same class. */
function writeApacheScript(home: string, classPath: string): void {
  const flags = ['-Xmx700m', ...lightJava, '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'].join(' ')
  const command = `java ${flags} -cp '${classPath}' org.apache.kafka.connect.cli.ConnectStandalone`
  mkdirSync(join(home, 'bin'))
  writeFileSync(join(home, 'bin/connect-standalone.sh'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
}

postgresTest('the guide copies a MySQL table, and its remedies work', async (database, context) => {
  const programs = toolchain(context, 'MySQL', mySqlPrograms)
  if (programs === undefined) return
  const java = toolchain(context, 'Java with Maven', () => ({
    classPath: connectClassPath(),
    plugins: debeziumMySqlPlugin()
  }))
  if (java === undefined) return

  await using broker = await startKafka()
  using shell = new Shell()
  await using mysql = await startMySql(programs, shell.folder)
  const { port } = database.server
  const places: Record<string, string> = {
    'localhost:9092': broker.bootstrapServers,
    '8083': String(await freePort()),
    '8084': String(await freePort()),
    '3306': String(mysql.port),
    '5432/shop': `${port}/${database.name}`,
    '/opt/connectors': java.plugins,
    'mysql shop': mysql.client,
    'psql shop': `${database.server.programs}/psql -X -h 127.0.0.1 -p ${port} -U postgres ${database.name}`,
    secret: PASSWORD
  }
  const printed = readFileSync(join(repositoryRoot, 'docs/connect/other-tools.md'), 'utf8')
  const guide = printed.replace(new RegExp(Object.keys(places).join('|'), 'g'), (found) => places[found])
  saveFiles(guide, shell.folder)
  writeApacheScript(shell.folder, java.classPath)

  const variables = { KAFKA_HOME: shell.folder, MYSQL_PWD: PASSWORD, PGPASSWORD: PASSWORD }
  const run = async (line: string): Promise<string> => {
    const child = shell.start(line, variables)
    const [output, [code]] = await Promise.all([text(child.stdout ?? assert.fail()), once(child, 'exit')])
    assert.equal(code, 0, `${line}\n${shell.output.slice(-5000)}`)
    return output
  }
  const inMySql = (statement: string) => run(`${mysql.client} -Nse "${statement}"`)
  await soon(() => inMySql('SELECT 1'))

  const steps = parseSteps(guide)
  assert.equal(steps.length, guide.match(/^\$ /gm)?.length)
  const workers: ChildProcess[] = []
  for (const { line, shown, isLater } of steps) {
    const check = async () => assert.match(await run(line), shown)
    if (line.includes('connect-standalone')) workers.push(shell.start(`exec ${line}`, variables))
    else await (isLater ? soon(check) : check())
  }
  assert.deepEqual(shell.output.match(/\] (WARN|ERROR) (?!.*the column "note" is new).*/g), null)

  const restartSink = async (): Promise<void> => {
    await stop(workers[1], 'SIGINT')
    workers[1] = shell.start(steps.find(({ isServer }) => isServer)?.line ?? assert.fail())
  }
  const logged = (pattern: RegExp) => soon(() => pattern.exec(shell.output)?.[0] ?? assert.fail(shell.output))
  const assertSameRows = async (count: number): Promise<void> => {
    const rows = await inMySql("SELECT concat_ws('|', id, overtime, coalesce(note, '')) FROM shifts ORDER BY id")
    const expected = rows.trim().split('\n')
    assert.equal(expected.length, count)
    await database.shows('TABLE shifts ORDER BY id', expected)
  }

  await inMySql("INSERT INTO shifts VALUES (4, '-01:30', 'early'), (5, '-00:10', NULL), (6, '838:59:59', 'most')")
  await database.sql(await logged(/ALTER TABLE \S+ ALTER "overtime" TYPE interval .*?;/))
  await restartSink()
  await assertSameRows(5)

  await inMySql("INSERT INTO shifts VALUES (7, '00:00', concat('a', char(0), 'b'))")
  await logged(/column "note" .* NUL/)
  appendFileSync(
    join(shell.folder, 'sink.properties'),
    'errors.tolerance=all\nerrors.deadletterqueue.topic.name=dead\nerrors.deadletterqueue.topic.replication.factor=1\n'
  )
  await restartSink()
  await inMySql("UPDATE shifts SET note = 'ab' WHERE id = 7")
  await assertSameRows(6)
  for (const worker of workers) await stop(worker, 'SIGKILL')
})
