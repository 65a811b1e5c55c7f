// The states that both a page's forms and the HTTP API are bound to. See previews.ts.
import {
  describeGroup,
  type Group,
  readPartitions,
  readTopic,
  readTopicId,
  resetTargets,
  type TopicView
} from '@odradek/operations'
import { requireAsShown } from './previews.ts'
import type { Call } from './router.ts'

export type ShownTopic = TopicView & { readonly id: string | undefined }

/** The id is read first, so that it is never that of a newer topic than the page shows. */
export async function readShownTopic(clients: Call['clients'], name: string): Promise<ShownTopic> {
  const id = await readTopicId(clients.admin, name)
  return { id, ...(await readTopic(clients, name)) }
}

export const requireSameTopic = ({ clients, params: { topic } }: Call, form: URLSearchParams): Promise<void> =>
  requireAsShown(form, `the topic ${topic} was deleted or recreated`, () => readTopicId(clients.admin, topic))

/** The retention settings count as one, because together they decide which records a change deletes. */
export function settingState({ id, configs }: ShownTopic, setting: string): unknown {
  const isRetention = (name: string) => /^(retention|cleanup)\./.test(name)
  const related = configs.filter(({ name }) => name === setting || (isRetention(name) && isRetention(setting)))
  return [id, related.map(({ name, value }) => `${name}=${value}`).sort()]
}

export const requireSameSetting = (
  { clients, params: { topic } }: Call,
  form: URLSearchParams,
  setting: string
): Promise<void> =>
  requireAsShown(form, `the settings of ${topic} have changed`, async () =>
    settingState(await readShownTopic(clients, topic), setting)
  )

/** The state that a reset or a deletion of the group would replace. */
export const listPositions = ({ offsets }: Pick<Group, 'offsets'>): string[] =>
  offsets.map(({ topic, partition, offset }) => `${topic}-${partition}:${offset}`).sort()

export const requireSameOffsets = ({ clients, params: { group } }: Call, form: URLSearchParams): Promise<void> =>
  requireAsShown(form, `the offsets of ${group} have changed`, async () =>
    listPositions(await describeGroup(clients.admin, group))
  )

/** The end offsets by partition. An action that stops there leaves the records that arrive after its preview. */
export async function readEnds({ admin }: Call['clients'], topic: string): Promise<number[]> {
  const targets = await resetTargets(admin, await readPartitions(admin, topic), 'end')
  return targets.sort((a, b) => a.partition - b.partition).map(({ end }) => end)
}
