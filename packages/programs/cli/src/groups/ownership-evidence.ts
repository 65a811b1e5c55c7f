// Reads what a cluster knows about the owners of Streams internal topics: group ids and topology descriptions.
import { errorText } from '@odradek/base'
import type { Admin, Consumer } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { makeConsumer, readSettings } from '../tool/clients.ts'
import { ToolError, type ToolIo } from '../tool/tool.ts'
import { DESCRIPTION_SUFFIX, type OwnershipEvidence } from './internal-topics.ts'

interface Source {
  readonly admin: Admin
  readonly io: ToolIo
  readonly applicationId: string
  readonly target: { readonly bootstrapServer: string; readonly commandConfig: string | undefined }
}

export async function readOwnershipEvidence(
  { admin, io, applicationId, target }: Source,
  topics: readonly string[]
): Promise<OwnershipEvidence> {
  const related = topics
    .filter((topic) => topic.endsWith(DESCRIPTION_SUFFIX))
    .map((topic) => topic.slice(0, -DESCRIPTION_SUFFIX.length))
    .filter((id) => `${id}-`.startsWith(`${applicationId}-`) || applicationId.startsWith(`${id}-`))
  const groups = [...(await admin.listGroups()).values()].map(({ groupId }) => groupId)
  const described = new Map<string, readonly string[]>()
  const evidence = { applicationIds: [...groups, ...related], described }
  if (related.length === 0) return evidence

  const settings = {
    ...(await readSettings(target.commandConfig, io)),
    'bootstrap.servers': target.bootstrapServer,
    'enable.auto.commit': 'false',
    'allow.auto.create.topics': 'false'
  }
  await using consumer = await makeConsumer(settings, io)
  for (const id of related) {
    try {
      const names = await readTopicNames(consumer, id + DESCRIPTION_SUFFIX)
      if (names !== undefined)
        described.set(
          id,
          names.map((name) => `${id}-${name}`)
        )
    } catch (error) {
      io.err(
        `WARN: Cannot read ${id}${DESCRIPTION_SUFFIX}, so its topics are inferred from names: ${errorText(error)}\n`
      )
    }
  }
  return evidence
}

async function readTopicNames(consumer: Consumer, topic: string): Promise<string[] | undefined> {
  const partition = { topic, partition: 0 }
  consumer.assign([partition])
  await consumer.seekToBeginning([partition])
  const [end] = (await consumer.endOffsets([partition])).values()

  let text: string | undefined
  for await (const records of readRanges(consumer, [{ ...partition, end }], { includesLater: true })) {
    for (const { rawKey, rawValue } of records) {
      if (String(rawKey) === 'topology') text = rawValue?.toString()
    }
  }
  if (text === undefined) return undefined

  const { version, topics } = JSON.parse(text)
  if (version !== 1) throw new ToolError(`It has the unsupported version ${version}.`)
  return Object.keys(topics)
}
