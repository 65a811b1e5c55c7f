// Compares the topics of two workers as text, apart from the parts that must differ.
import type { Written } from './run.ts'

type Topics = Readonly<Record<string, readonly Written[]>>

const MASKS: readonly (readonly [RegExp, string])[] = [
  [/"version":"[^"]*","connector"/g, '"version":…,"connector"'],
  [/"iodebeziumversion":"[^"]*"/, '…'],
  [/(sequence:|"iodebeziumsequence":")\[[^,]*/g, '$1…'],
  [/"ts_ms":\d+(,"snapshot":"incremental",.*?)"sequence".*?("schema")/, '…$1…$2'],
  [/^Struct\{after=(.*),source=Struct.*/, '$1…'],
  [/(runId=).*/, '$1…'],
  // The time of processing follows the operation, and is all that a heartbeat has.
  [/("op":"\w","ts_ms":|"payload":\{"ts_ms":)\d+(?:,"ts_us":\d+,"ts_ns":\d+)?/, '$1…'],
  // Each snapshot has its own time and place, and so has the first commit that a stream has seen.
  [/"ts_ms":\d+(,"snapshot":"(?:true|first|last)\w*",.*?)"sequence".*?("schema".*?)"txId":\w+,"lsn":\d+/, '…$1$2…'],
  [/"sequence":"\[[^,]*/, '"sequence":…'],
  // A message outside of a transaction has no time of commit.
  [/"ts_ms":\d+(,"snapshot".*?)"ts_us":\d+,"ts_ns":\d+(,"schema":"","table":"","txId":null)/, '…$1…$2'],
  // Debezium writes the address of a Java object here.
  [/io\.debezium[\w.$]*LogicalDecodingMessageId@\w+/, 'LOGICAL_DECODING_MESSAGE']
]

const masked = (text: string): string => MASKS.reduce((rest, [pattern, mask]) => rest.replace(pattern, mask), text)

function lines(topic: string, records: readonly Written[] = []): string[] {
  const all = records.map(({ key, value, headers }) => {
    // In Java a tombstone shares the headers of its delete, and so also gets those that transforms add there.
    const own = value === null && topic.startsWith('rewritten') ? headers.slice(-1) : headers
    // Debezium's mode `tombstone` writes a schema with a null, and ours a tombstone.
    const isEmptied = topic.startsWith('flat') && value?.endsWith('"payload":null}')
    return [String(key), String(isEmptied ? null : value), ...own].map(masked).join(' ')
  })
  return topic.includes('heartbeat') ? [...new Set(all)] : all
}

/** Debezium leaves `source.snapshot` to its default in the stream, so it is lost wherever nulls are kept. */
function withSnapshotDefault(record: Written): Written {
  return { ...record, value: record.value?.replace(/("(?:__)?snapshot":)null/g, '$1"false"') ?? null }
}

/** The first difference of each topic. */
export function differences(expected: Topics, actual: Topics): string[] {
  return [...new Set([...Object.keys(expected), ...Object.keys(actual)])].flatMap((topic) => {
    const [theirs, ours] = [lines(topic, expected[topic]?.map(withSnapshotDefault)), lines(topic, actual[topic])]
    const index = (theirs.length > ours.length ? theirs : ours).findIndex((_, i) => theirs[i] !== ours[i])
    if (index < 0) return []
    const [left = '', right = ''] = [theirs[index], ours[index]]
    let at = 0
    while (left[at] === right[at]) at++
    const around = (text: string): string => text.slice(Math.max(0, at - 70), at + 90)
    return `${topic}, record ${index}: Debezium has ${around(left)}, but Odradek ${around(right)}`
  })
}
