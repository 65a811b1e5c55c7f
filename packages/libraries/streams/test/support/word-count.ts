// The program that several tests run.
import { number, string, topic } from '@odradek/client'
import { StreamsBuilder, type Topology } from '@odradek/streams'

export const text = { key: string(), value: string() }
export const lines = topic('lines', text)
export const counts = topic('counts', { key: string(), value: number('long') })

/** `onWord` is called for each word before it is counted. */
export function wordCount(onWord: () => void = () => {}): Topology {
  const builder = new StreamsBuilder()
  builder
    .stream(lines)
    .flatMapValues((_, line) => line.split(' '))
    .groupBy((_, word) => word, text)
    .count({ store: 'words' })
    .toStream()
    .peek(onWord)
    .to(counts)
  return builder.build()
}
