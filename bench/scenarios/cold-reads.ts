// Consumers that catch up: records with keys in many partitions, files that are not in the page cache, and several
// readers at once.
import { execFileSync } from 'node:child_process'
import type { BrokerProcess } from '../../test/interop/support/brokers.ts'
import { createReadyTopic, type Figures, librdkafka, measured, type Scenario, withBroker } from '../support.ts'

const SIZE = 1000
const RECORDS = 600_000
const ROWS = [
  { name: '6 partitions from the disk', partitions: 6, readers: 1, isCached: false },
  { name: '200 partitions from the disk', partitions: 200, readers: 1, isCached: false },
  { name: '200 partitions', partitions: 200, readers: 1, isCached: true },
  { name: '6 partitions, 4 consumers', partitions: 6, readers: 4, isCached: true }
]

/** GNU dd drops the pages of one file without special rights. Pages that are not written yet would stay. */
export function dropFromPageCache({ dataDir }: BrokerProcess, topic: string): void {
  execFileSync('sync')
  execFileSync('find', [
    dataDir,
    '-path',
    `*/${topic}-*/*.log`,
    '-exec',
    'dd',
    'if={}',
    'iflag=nocache',
    'count=0',
    'status=none',
    ';'
  ])
}

async function writeAndRead(broker: BrokerProcess, prefix: string, records: number): Promise<Figures> {
  const figures: Figures = {}
  const loads = ROWS.map((row, index) => ({
    ...row,
    topic: `${prefix}${index}`,
    records: Math.floor(records / row.readers),
    size: SIZE
  }))
  for (const load of loads) {
    await createReadyTopic(broker, load.topic, load.partitions)
    await librdkafka('produce', broker, { ...load, last: 'all', isSpread: true })
  }
  for (const load of loads) {
    const { name, topic, partitions, readers } = load
    if (!load.isCached) dropFromPageCache(broker, topic)
    const read = () => librdkafka('consume', broker, { ...load, last: String(partitions) })
    const { result, cpu } = await measured(broker, () => Promise.all(Array.from({ length: readers }, read)))
    const megabytes = (readers * load.records * SIZE) / 1e6
    figures[`${name} MB/s`] = megabytes / Math.max(...result.map(({ seconds }) => seconds))
    figures[`${name} CPU s/GB`] = cpu / (megabytes / 1000)
    if (readers === 1) figures[`${name} client busy`] = result[0].clientBusy
  }
  return figures
}

export const coldReadScenario: Scenario = {
  name: 'cold reads: 1 KB without compression (librdkafka)',
  run: (kind, quick) =>
    withBroker(kind, {}, async (broker) => {
      await writeAndRead(broker, 'warm', RECORDS / 4)
      return await writeAndRead(broker, 'load', quick ? RECORDS / 2 : RECORDS)
    })
}
