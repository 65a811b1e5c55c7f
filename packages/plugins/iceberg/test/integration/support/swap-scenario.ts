// Takes a partitioned table through two generations and a backfill, for checks with real catalogs and readers.
import type { Kafka } from 'odradek'
import { DescribedTopic, PARTITIONS, type SourceRow } from './described-topic.ts'

export const SWAP_OPTIONS = ['--upsert', '--follow-columns']

/** `runAndExpect` runs `odradek table` for the topic `cdc`, partitioned by `region`, and checks that readers see these rows. */
export async function runSwapScenario(kafka: Kafka, runAndExpect: (rows: SourceRow[]) => Promise<void>): Promise<void> {
  await kafka.admin().createTopics([{ name: 'cdc', numPartitions: PARTITIONS, configs: { 'retention.ms': '-1' } }])
  const [producer, topic] = [kafka.producer(), new DescribedTopic()]
  const expect = async (rows: SourceRow[]) => {
    await producer.sendBatch('cdc', topic.takeEncoded())
    await runAndExpect(rows)
  }
  const ids = [...Array(20).keys()]

  // The key and the type of a plain column change.
  const old = topic.load(ids.map((id) => ({ id, region: id % 2, code: id }))).complete().rows
  topic.load(
    ids.slice(1).map((id) => ({ id, region: id % 2, code: `c${id}` })),
    'code'
  )
  await expect(old)
  await expect(topic.delete(5).complete().rows)

  // A backfill, and then the type of the partition column changes.
  const filled = topic.addColumn('paid', 7).rows
  topic.load(filled.map((row) => ({ ...row, region: `r${row.region}` })))
  await expect(filled)
  await expect(topic.rename({ from: 'paid', to: 'settled' }).delete(6).complete().rows)
}
