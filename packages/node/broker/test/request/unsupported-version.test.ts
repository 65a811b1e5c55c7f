import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ApiVersionsRequest, ApiVersionsResponse } from '@odradek/protocol'
import { fetchHandler } from '../../src/handlers/01-fetch.ts'
import { startBroker } from '../support/test-broker.ts'

/** Sends the same Fetch header on three connections, and returns the warnings. */
async function warningsFor(version: number, clientId: Buffer): Promise<string[]> {
  await using broker = await startBroker()
  for (let round = 0; round < 3; round++) {
    const client = await broker.connect()
    const software = { clientSoftwareName: 'sarama', clientSoftwareVersion: '1.46' }
    await client.call(ApiVersionsRequest, ApiVersionsResponse, 3, software)
    client.sendFrame(Buffer.concat([Buffer.from([0, ApiKey.FETCH, 0, version, 0, 0, 0, 1]), clientId]))
    assert.ok(await client.isEndedByBroker())
  }
  return broker.lines.filter((line) => line.includes('is not supported'))
}

test('the warning about an old request version identifies the client and the remedy, once and in one line', async () => {
  const clientId = Buffer.from('Tele"graf\n'.padEnd(200, 'x'))
  const warnings = await warningsFor(3, Buffer.concat([Buffer.from([0, clientId.length]), clientId]))

  assert.equal(warnings.length, 1)
  assert.ok(warnings[0].includes(`only 4 to ${fetchHandler.maxVersion}.`))
  assert.match(
    warnings[0],
    /Fetch version 3 is not supported, only 4 to \d+\. Upgrade the client.*: client "Tele\\"graf\\nx{1,64}[^x]*" \(sarama 1\.46\) at 127\.0\.0\.1/
  )
})

test('a version that is too new has another remedy, even if the request ends before its client id', async () => {
  assert.match((await warningsFor(99, Buffer.alloc(1))).join(), /or upgrade the broker: client ""/)
})
