// The API's actions whose preview is a dry run. With the preview's header, an action plans again, compares the plans,
// and then runs exactly the plan that it has compared.
import { describeGroup, firstCause, planReset, readTopicId, replayAll, reset, wholeNumber } from '@odradek/operations'
import { requireAsShown, SHOWN_FIELD } from '../previews.ts'
import type { Call } from '../router.ts'
import { listPositions, readEnds } from '../shown-states.ts'
import type { Fields } from './openapi.ts'
import { readBoolean } from './requests.ts'

type ApiCall = Call & { readonly fields: Fields; readonly preview: URLSearchParams }

export async function resetGroup({ clients, params: { group }, fields, preview }: ApiCall) {
  const isDryRun = readBoolean(fields, 'isDryRun', false)
  const partition = wholeNumber(String(fields.partition ?? '').trim(), 'partition')
  const wanted = { group, topic: String(fields.topic), to: String(fields.to), partition }
  if (!isDryRun && !preview.has(SHOWN_FIELD)) return { body: await reset(clients, wanted) }

  const topicId = await readTopicId(clients.admin, wanted.topic)
  const targets = await planReset(clients, wanted)
  // A reset creates a group that is missing.
  const { offsets } = await describeGroup(clients.admin, group).catch((error) => {
    if (firstCause(error).code !== 'GROUP_ID_NOT_FOUND') throw error
    return { offsets: [] }
  })
  const shown = [topicId, listPositions({ offsets }), listPositions({ offsets: targets })]
  if (isDryRun) return { body: targets, shown }

  await requireAsShown(preview, `the offsets of ${group} or their targets have changed`, () => shown)
  return { body: await reset(clients, wanted, new Map(targets.map((one) => [one.partition, one.offset]))) }
}

export async function replayLetters({ clients, params: { topic }, fields, preview, request: { signal } }: ApiCall) {
  const isDryRun = readBoolean(fields, 'isDryRun', false)
  if (!isDryRun && !preview.has(SHOWN_FIELD)) return { body: await replayAll(clients, { topic, isDryRun }, signal) }

  const topicId = await readTopicId(clients.admin, topic)
  const ends = await readEnds(clients, topic)
  const counted = await replayAll(clients, { topic, isDryRun: true, ends }, signal)
  const shown = [topicId, ends, counted.letters]
  if (isDryRun) return { body: counted, shown }

  await requireAsShown(preview, 'dead letters have arrived, or were replayed or deleted', () => shown)
  return { body: await replayAll(clients, { topic, isDryRun, ends }, signal) }
}
