// Many clients with small requests at a fixed rate: the CPU that the broker needs for them, and the time from producer
// to consumer.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { builtGo } from '../../test/interop/support/toolchains.ts'
import { cpuSeconds, createReadyTopic, type Figures, residentMegabytes, type Scenario, withBroker } from '../support.ts'

/** The flags of test/interop/go/crowd. */
interface Crowd {
  readonly partitions: number
  readonly producers: number
  readonly consumers: number
  readonly rate: number
  readonly grouped?: boolean
  /** Seconds of load before a second measurement, which includes full collections of the heap. */
  readonly later?: number
}

function crowd(name: string, load: Crowd): Scenario {
  return {
    name: `connections: ${name}`,
    run: (kind, quick) =>
      withBroker(kind, {}, async (broker) => {
        await createReadyTopic(broker, 'load', load.partitions)
        const later = quick ? 0 : (load.later ?? 0)
        const flags = Object.entries({ ...load, later, broker: broker.bootstrapServers, seconds: quick ? 2 : 5 })
        const args = flags.map(([flag, value]) => `-${flag}=${value}`)
        const clients = spawn(builtGo('crowd'), args, { stdio: ['ignore', 'pipe', 'inherit'] })
        let warm = { cpu: 0, atMs: 0 }
        let first: Figures | undefined
        for await (const line of createInterface(clients.stdout)) {
          const now = { cpu: cpuSeconds(broker.pid), atMs: performance.now() }
          if (line !== 'warm') {
            const brokerCores = (1000 * (now.cpu - warm.cpu)) / (now.atMs - warm.atMs)
            const figures = { ...(JSON.parse(line) as Figures), brokerCores, megabytes: residentMegabytes(broker.pid) }
            if (later === 0) return figures
            if (first !== undefined)
              return {
                ...first,
                ...Object.fromEntries(Object.entries(figures).map(([name, value]) => [`later ${name}`, value]))
              }
            first = figures
          }
          warm = now
        }
        throw new Error(`The clients ended without a result:\n${broker.output().slice(-2000)}`)
      })
  }
}

export const connectionScenarios: readonly Scenario[] = [
  crowd('1,000 producers and 1,000 consumers, 1,000 records a second to 4 readers each', {
    partitions: 250,
    producers: 1000,
    consumers: 1000,
    rate: 1000,
    later: 25
  }),
  crowd('a fetch session of 5,000 partitions, 50 records a second', {
    partitions: 5000,
    producers: 1,
    consumers: 1,
    rate: 50,
    later: 25
  }),
  crowd('200 groups that commit every second', {
    partitions: 6,
    producers: 1,
    consumers: 200,
    rate: 6,
    grouped: true,
    later: 25
  })
]
