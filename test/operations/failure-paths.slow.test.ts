// What the console and the commands leave behind when they only pretend, when they refuse, and when they are refused.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { openBench } from './bench.ts'

const bench = await openBench()
after(() => bench.close())

const RESET = '--group NAME --topic NAME --reset-offsets --to-latest'
const ACL = '"principal":"User:NAME","resourceName":"NAME"'
const skip = (offset: number, to: string): string =>
  `POST /api/groups/NAME/skip {"topic":"NAME","partition":0,"offset":${offset},"deadLetterTopic":"${to}"}`

/** Without its switch, each of them changes something. */
const DRY_RUNS = [
  'POST /api/groups/NAME/reset {"topic":"NAME","to":"end","isDryRun":true}',
  'POST /api/topics/NAME-dead/replay {"isDryRun":true}',
  'odradek topic create NAME-new --dry-run',
  'odradek topic add-partitions NAME 2 --dry-run',
  'odradek topic delete NAME --dry-run',
  'odradek config set topic NAME retention.ms=9999999 --dry-run',
  'odradek config set broker 1 log.retention.ms=99999999 --dry-run',
  'odradek group reset NAME --topic NAME --to end --dry-run',
  'odradek group delete NAME --dry-run',
  'odradek produce NAME --dry-run',
  `kafka-consumer-groups ${RESET} --dry-run`,
  'kafka-streams-application-reset --application-id NAME --input-topics NAME --dry-run',
  'kafka-features disable --feature streams.version --dry-run',
  'kafka-features upgrade --feature streams.version=1 --dry-run'
]

for (const line of DRY_RUNS)
  test(`changes nothing: ${line}`, async () => {
    const name = await bench.prepare()
    const dry = await bench.run(line, name)
    assert.deepEqual([dry.isSuccess, dry.hasChanged], [true, false], dry.text)
    const real = await bench.run(
      line.replace(':true', ':false').replace(' --dry-run', line.includes(RESET) ? ' --execute' : ''),
      name
    )
    assert.deepEqual([real.isSuccess, real.hasChanged], [true, true], real.text)
  })

const REFUSALS: readonly (readonly [line: string, reason: RegExp])[] = [
  ['POST /api/groups/NAME/reset {"topic":"NAME","to":"middle"}', /To must be/],
  [skip(0, 'NAME-new'), /^409/],
  [skip(2, 'NAME-new'), /^409/],
  [skip(1, 'NAME'), /^400/],
  [skip(1, 'no/name'), /^400/],
  ['POST /api/groups/NAME/reset {"topic":"NAME","to":"end","partition":1}', /^404/],
  ['POST /api/groups/NAME/reset {"topic":"NAME","to":"1790000000000"}', /looks like a time/],
  ['POST /api/groups/NAME/reset {"topic":"NAME","to":"end","dryRun":true}', /^400/],
  ['POST /api/topics/NAME/records {"value":"a","partition":1}', /^404/],
  ['POST /api/topics/NAME-new/records {"value":"a"}', /^404/],
  ['POST /api/topics/NAME/records/0/0/replay {}', /not a dead letter/],
  ['POST /api/topics/NAME/records/0/3/copy {}', /^404/],
  [`POST /api/topics/NAME/import ${JSON.stringify({ lines: '{"value":"a"}\n{' })}`, /^400/],
  [`POST /api/topics/NAME/import ${JSON.stringify({ lines: '{"value":"a"}\n{"value":"b","partition":1}' })}`, /^404/],
  ['POST /api/topics/NAME/settings {"name":"retention.ms","value":"7GiB"}', /^400/],
  ['DELETE /api/topics/NAME/transactions/0/0', /^404/],
  [`DELETE /api/acls {${ACL},"operation":"WRITE"}`, /^404/],
  ['POST /api/acls {"principal":"User:NAME"}', /has no resource name/],
  ['DELETE /api/topics/__consumer_offsets', /^403/],
  ['DELETE /api/topics/__consumer_offsets/records', /^403/],
  ['POST /api/topics/__consumer_offsets/partitions {"count":9}', /^403/],
  ['POST /api/topics/__consumer_offsets/settings {"name":"cleanup.policy","value":"delete"}', /^403/],
  ['odradek config set topic NAME retention.ms=5000000 segment.ms=soon', /soon/],
  ['odradek group reset NAME --topic NAME --topic NAME-new --to end', /-new/],
  ['odradek cluster balance --without 1 --throttle 1000', /would stay/],
  ['odradek group reset NAME --topic NAME --to middle', /--to must be/],
  ['odradek group reset NAME --topic NAME --to 1790000000000', /a time/],
  ['odradek group delete NAME-new --dry-run', /-new: /],
  ['odradek topic create NAME-new -r 9 --if-not-exists', /INVALID_REPLICATION_FACTOR/],
  ['odradek produce NAME -K ::', /Line 1 has no.*\n0 records sent/],
  ['kafka-streams-application-reset --application-id NAME --internal-topics NAME', /Invalid topic/],
  ['kafka-streams-application-reset --application-id NAME --input-topics NAME-new', /not found/],
  ['odradek cluster balance --without 7', /no such broker/],
  [`kafka-consumer-groups ${RESET} --execute --dry-run`, /only accepts one/]
]

for (const [line, reason] of REFUSALS)
  test(`is refused, and changes nothing: ${line}`, async () => {
    const { isSuccess, hasChanged, text } = await bench.run(line, await bench.prepare())
    assert.deepEqual([isSuccess, hasChanged], [false, false], text)
    assert.match(text, reason)
  })

const SCRAM = 'AlterUserScramCredentials'
const CHANGES: readonly (readonly [line: string, ...writes: string[]])[] = [
  [skip(1, 'NAME-new'), 'CreateTopics', 'Produce', 'OffsetCommit'],
  ['POST /api/groups/NAME/reset {"topic":"NAME","to":"end"}', 'OffsetCommit'],
  ['DELETE /api/groups/NAME', 'DeleteGroups'],
  ['POST /api/topics {"name":"NAME-new"}', 'CreateTopics'],
  ['DELETE /api/topics/NAME', 'DeleteTopics'],
  ['DELETE /api/topics/NAME/records', 'DeleteRecords'],
  ['POST /api/topics/NAME/partitions {"count":2}', 'CreatePartitions'],
  ['POST /api/topics/NAME/settings {"name":"retention.ms","value":"9days"}', 'IncrementalAlterConfigs'],
  ['POST /api/topics/NAME/records {"value":"a"}', 'Produce'],
  ['POST /api/topics/NAME/records/0/0/copy {}', 'Produce'],
  ['POST /api/topics/NAME-dead/records/0/0/replay {}', 'Produce'],
  [`POST /api/topics/NAME/import ${JSON.stringify({ lines: '{"value":"a"}' })}`, 'Produce'],
  ['POST /api/users/NAME {"password":"new","sha256":true}', SCRAM, SCRAM],
  ['DELETE /api/users/NAME', 'DeleteAcls', SCRAM],
  [`POST /api/acls {${ACL},"operation":"WRITE"}`, 'CreateAcls'],
  [`DELETE /api/acls {${ACL}}`, 'DeleteAcls'],
  ['POST /api/quotas {"entity":"user=NAME","name":"producer_byte_rate","value":9}', 'AlterClientQuotas'],
  ['odradek topic create NAME-new', 'CreateTopics'],
  ['odradek topic add-partitions NAME 2', 'CreatePartitions'],
  ['odradek topic delete NAME', 'DeleteTopics'],
  ['odradek config set topic NAME retention.ms=9999999', 'IncrementalAlterConfigs'],
  ['odradek group reset NAME --topic NAME --to end', 'OffsetCommit'],
  ['odradek group delete NAME', 'DeleteGroups'],
  ['odradek produce NAME', 'Produce'],
  ['kafka-topics --create --topic NAME-new', 'CreateTopics'],
  ['kafka-topics --alter --topic NAME --partitions 2', 'CreatePartitions'],
  ['kafka-topics --delete --topic NAME', 'DeleteTopics'],
  ['kafka-configs --alter --topic NAME --add-config retention.ms=9999999', 'IncrementalAlterConfigs'],
  ['kafka-configs --alter --user NAME --add-config producer_byte_rate=9', 'AlterClientQuotas'],
  ['kafka-acls --add --allow-principal User:NAME --operation Write --topic NAME', 'CreateAcls'],
  ['kafka-acls --remove --force --topic NAME', 'DeleteAcls'],
  [`kafka-consumer-groups ${RESET} --execute`, 'OffsetCommit'],
  ['kafka-consumer-groups --delete --group NAME', 'DeleteGroups'],
  ['kafka-consumer-groups --delete-offsets --group NAME --topic NAME', 'OffsetDelete']
]

for (const [line, ...expected] of CHANGES)
  test(`whichever request is refused, it succeeds completely or stops and reports it: ${line}`, async () => {
    let name = await bench.prepare()
    for (let index = 0; ; index++) {
      const { isSuccess, text, writes, refused, hasChanged } = await bench.run(line, name, index)
      const what = `request ${index} (${refused}) was refused, ${writes} passed: ${text}`
      // A cluster whose settings cannot be read may be open to everyone, so a removed user leaves a placeholder.
      const needsPlaceholder = line.startsWith('DELETE /api/users') && refused === 'DescribeConfigs'
      // The retention of a dead letter topic is optional. Each of its two settings is tried alone, and then declared.
      const isRetried = line.includes('/skip') && refused === 'CreateTopics'
      const retried = ['CreateTopics', 'CreateTopics', 'CreateTopics', 'IncrementalAlterConfigs', ...expected.slice(1)]
      const all = needsPlaceholder ? ['CreateAcls', ...expected] : isRetried ? retried : expected
      assert.deepEqual(writes, isSuccess ? all : all.slice(0, writes.length), what)
      if (refused === undefined) return assert.ok(isSuccess && hasChanged, what)
      if (hasChanged) name = await bench.prepare()
    }
  })

test('a second replay sends the dead letters that a failed one has not sent, and repeats only unsaved ones', async () => {
  const line = 'POST /api/topics/NAME-dead/replay {}'
  for (let index = 0; ; index++) {
    const name = await bench.prepare()
    const first = await bench.run(line, name, index)
    const second = await bench.run(line, name)
    const sent = [...first.writes, ...second.writes].filter((write) => write === 'Produce')
    const isUnsaved = first.refused === 'OffsetCommit' && first.writes.includes('Produce')
    assert.equal(sent.length, isUnsaved ? 4 : 2, `${first.refused} was refused`)
    assert.equal(second.hasChanged, !first.isSuccess, `${first.refused} was refused`)
    if (first.refused === undefined) return
  }
})

test('an import with one wrong line sends none of its lines', async () => {
  const name = await bench.prepare()
  const wrongFields = [
    { key: 'k', value: undefined },
    { value: '\ud800' },
    { valueBase64: 'YQ==' },
    { keyBase64: '%' },
    { topic: 1 },
    { timestamp: true },
    { timestamp: 1_790_000_000 },
    { timestamp: 'soon' },
    { partition: -1 },
    { headers: 'a' },
    { headers: [1] }
  ]
  for (const wrong of [[], ...wrongFields.map((fields) => ({ value: 'b', ...fields }))]) {
    const lines = `{"value":"a"}\n${JSON.stringify(wrong)}`
    const { text, hasChanged } = await bench.run(`POST /api/topics/NAME/import ${JSON.stringify({ lines })}`, name)
    assert.match(text, /^400.*line 2/i, lines)
    assert.equal(hasChanged, false, lines)
  }
})

test('no dead letter is written for a group that has a member', async () => {
  const name = await bench.prepare()
  await using consumer = bench.kafka.consumer({ groupId: name, 'enable.auto.commit': false })
  consumer.subscribe([name])
  while ((await consumer.poll(100)).toArray().length === 0);
  const { text, writes } = await bench.run(skip(1, 'NAME-new'), name)
  assert.match(text, /^409.*Stop the members/)
  assert.deepEqual(writes, [])
  assert.match((await bench.run('odradek group delete NAME --dry-run', name)).text, /NON_EMPTY_GROUP/)
  assert.match((await bench.run('kafka-streams-application-reset --application-id NAME', name)).text, /still active/)
})
