import assert from 'node:assert/strict'
import { test } from 'node:test'
import { main } from '../src/commands/kafka-run-class.ts'
import { memoryIo } from './support/memory-io.ts'

test('a main class of Kafka runs its command, with the package names of any release', async () => {
  for (const name of ['kafka.tools.DumpLogSegments', 'org.apache.kafka.tools.DumpLogSegments']) {
    const io = memoryIo()
    assert.equal(await main([name, '--files', 'copy.log'], io), 1)
    assert.match(io.stderr(), /NumberFormatException: For input string: "copy"/)
  }
})

test('a class without a command is refused with a list of those that have one', async () => {
  for (const name of ['kafka.tools.JmxTool', 'com.example.TopicCommand', 'kafka.toString']) {
    const io = memoryIo()
    assert.equal(await main([name], io), 1)
    assert.match(io.stderr(), new RegExp(`^There is no command for the class ${name}, .*GetOffsetShell`))
  }
})
