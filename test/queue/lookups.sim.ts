// What `status` downloads, and what the client does if a leader does not search by ticket.
import assert from 'node:assert/strict'
import { BacklogReport, ExtensionTag, extensionField, ListOffsetsResponse, readExtension } from '@odradek/protocol'
import { checkStatusBytes, STATES, scenario, submitJobs } from './ticket-states.ts'

scenario('status downloads little in every state, beside many other jobs', (application) =>
  checkStatusBytes(application, 500)
)

scenario('the states are the same if the leaders do not search, and cancel cannot tell', async (application) => {
  application.wire.rewrite(ListOffsetsResponse, (response) => {
    for (const partition of response.topics.flatMap(({ partitions }) => partitions)) {
      const data = readExtension(partition, ExtensionTag.BACKLOG)
      if (data === undefined) continue

      const report = { ...BacklogReport.decode(Buffer.from(data), 0), ticketsEnd: -1, commandEffects: [] }
      partition.unknownTaggedFields = [extensionField(ExtensionTag.BACKLOG, BacklogReport.encode(report, 0))]
    }
    return response
  })

  using jobs = await submitJobs(application)
  await application.cluster.sleep(1000)
  assert.equal(jobs.wasInTime, undefined)
  for (const [at, state] of STATES.entries()) assert.equal((await jobs.queue.status(jobs.tickets[at])).state, state)
})
