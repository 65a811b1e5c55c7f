// Parses odradek.apply.topics, which the container image sets from KAFKA_CREATE_TOPICS.
//
// The wurstmeister/kafka image pastes each entry into a kafka-topics command line, so values written for that image may
// have spaces around entries, and `--config NAME=VALUE` after the cleanup policy.
import { OdradekError } from '@odradek/base'
import { splitOnce } from '@odradek/config'
import type { DeclaredTopic } from '@odradek/operations/apply'

const SOURCE = 'KAFKA_CREATE_TOPICS (odradek.apply.topics)'
const REPLICAS_MAX = 0x7fff
const PARTITIONS_MAX = 0x7fffffff

export function parseTopicList(text: string): DeclaredTopic[] {
  const entries = text.split(';').map((entry) => entry.trim())
  return entries.filter((entry) => entry !== '').map(parseEntry)
}

function parseEntry(entry: string): DeclaredTopic {
  const origin = `${SOURCE}, at "${entry}"`
  const refuse = (cause: string): never => {
    throw new OdradekError('CONFIG_INVALID', `${origin}: ${cause}`)
  }
  const count = (what: string, text: string, max: number): number | undefined => {
    if (text === '-1') return undefined
    const isValid = /^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= max
    return isValid ? Number(text) : refuse(`the ${what} must be a number from 1 to ${max}, not "${text}"`)
  }

  const [head, ...options] = entry.split(/\s+--config[=\s]+/)
  const fields = head.split(':').map((field) => field.trim())
  // A policy that contains a comma is split into two entries, and the second entry must not become a topic.
  if (fields.length < 3 || fields.length > 4) {
    refuse('write NAME:PARTITIONS:REPLICAS[:POLICY]. A policy with a comma needs KAFKA_CREATE_TOPICS_SEPARATOR')
  }
  const [name, partitions, replicas, policy = ''] = fields

  const configs = new Map(policy === '' ? [] : [['cleanup.policy', policy]])
  for (const option of options) {
    const [key, value] = splitOnce(option)
    configs.set(key, value ?? refuse(`--config must be NAME=VALUE, not ${option}`))
  }

  return {
    name,
    partitions: count('partitions', partitions, PARTITIONS_MAX),
    replicas: count('replicas', replicas, REPLICAS_MAX),
    configs: Object.fromEntries(configs),
    place: { file: origin }
  }
}
