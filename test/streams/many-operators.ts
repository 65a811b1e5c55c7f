// One operator of each kind that keeps or repartitions: test/support/java/ManyOperators.java is the same in Java.
import { number, string, topic } from '@odradek/client'
import { JoinWindows, SessionWindows, StreamsBuilder, TimeWindows, type Topology } from '@odradek/streams'
import { text } from '../../packages/libraries/streams/test/support/word-count.ts'

export const read = ['orders', 'payments', 'users', 'cities', 'prices', 'rates']
export const written = ['out', 'numbers']

export function manyOperators(): Topology {
  const builder = new StreamsBuilder()
  const out = topic('out', text)
  const plus = (a: string | null, b: string | null): string => `${a}${b}`
  const orders = builder.stream(topic('orders', text))
  const payments = builder.stream(topic('payments', text)).selectKey((_, value) => value)
  const users = builder.table(topic('users', text))
  const cities = builder.table(topic('cities', text), { store: 'cities' })
  orders.outerJoin(payments, plus, new JoinWindows(5000, { graceMs: 1000 })).to(out)
  users.leftJoin(cities, plus).toStream().to(out)
  users
    .join(cities, (_, value) => value, plus)
    .toStream()
    .to(out)
  const grouped = orders.groupBy((_, value) => value, text)
  grouped
    .windowedBy(new TimeWindows(60_000, { graceMs: 5000 }))
    .count({ store: 'by-minute' })
    .suppress({ untilWindowCloses: true })
    .toStream(({ key }) => key)
    .to(topic('numbers', { key: string(), value: number('long') }))
  grouped.windowedBy(new SessionWindows(120_000, { graceMs: 0 })).count({ store: 'sessions' })
  users.groupBy((key, value) => [value, key], text).count({ store: 'users-by-city' })
  builder.table(topic('prices', text), { store: 'prices', historyMs: 3_600_000 })
  payments.repartition({ name: 'wide', partitions: 5 }).to(out)
  builder.globalTable(topic('rates', text))
  return builder.build()
}
