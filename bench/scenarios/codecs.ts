// Records as applications have them: JSON of 1 KB in 6 partitions, with each codec. A topic is read once right after it
// was written (recent), and once after all other topics were written (cold). Repeated reads would find warm caches that
// users do not have.
import type { BrokerProcess } from '../../test/interop/support/brokers.ts'
import { createReadyTopic, type Figures, librdkafka, measured, type Scenario, withBroker } from '../support.ts'

const SIZE = 1000
const PARTITIONS = 6
/** Slower codecs get fewer records, so that each load takes about as long. */
const RECORDS = { none: 600_000, lz4: 300_000, snappy: 300_000, zstd: 200_000, gzip: 60_000 }

async function writeAndRead(broker: BrokerProcess, prefix: string, share: number): Promise<Figures> {
  const figures: Figures = {}
  const loads = Object.entries(RECORDS).map(([codec, records]) => ({
    codec,
    topic: `${prefix}-${codec}`,
    records: records * share
  }))
  const measure = async (step: 'produce' | 'recent' | 'cold', load: (typeof loads)[number]): Promise<void> => {
    const [mode, last] = step === 'produce' ? (['produce', 'all'] as const) : (['consume', String(PARTITIONS)] as const)
    const { result, cpu } = await measured(broker, () => librdkafka(mode, broker, { ...load, size: SIZE, last }))
    figures[`${load.codec} ${step} MB/s`] = result.megabytesPerSecond
    figures[`${load.codec} ${step} CPU s/GB`] = cpu / ((load.records * SIZE) / 1e9)
    figures[`${load.codec} ${step} client busy`] = result.clientBusy
  }
  for (const load of loads) {
    await createReadyTopic(broker, load.topic, PARTITIONS)
    await measure('produce', load)
    await measure('recent', load)
  }
  // This load pushes the last topics out of the tail cache.
  await librdkafka('produce', broker, { topic: loads[0].topic, records: 200_000 * share, size: SIZE, last: 'all' })
  for (const load of loads) await measure('cold', load)
  return figures
}

export const codecScenario: Scenario = {
  name: 'codecs: JSON of 1 KB, 6 partitions, acks=all (librdkafka)',
  run: (kind, quick) =>
    withBroker(kind, {}, async (broker) => {
      await writeAndRead(broker, 'warm', quick ? 0.25 : 1)
      return await writeAndRead(broker, 'load', quick ? 0.5 : 1)
    })
}
