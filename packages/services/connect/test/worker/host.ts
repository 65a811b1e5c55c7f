// What a worker gives its tasks, in the simulated world.
import { Kafka } from '@odradek/client'
import type { World } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import { type OffsetBacking, OffsetStore } from '../../src/offsets/offset-store.ts'
import { Plugins } from '../../src/plugins.ts'
import type { Settings } from '../../src/settings.ts'

const WORKER = {
  'key.converter': 'StringConverter',
  'value.converter': 'JsonConverter',
  'value.converter.schemas.enable': 'false',
  'offset.flush.interval.ms': '1000'
}
const IN_MEMORY: OffsetBacking = { load: async () => new Map(), write: async () => {} }

export function createHost(world: World, kafka: Kafka, { worker = {}, backing = IN_MEMORY } = {}) {
  return {
    world,
    kafka,
    worker: { ...WORKER, ...worker },
    workerId: 'worker',
    plugins: new Plugins(),
    offsets: new OffsetStore(backing),
    resolve: (settings: Settings) => settings,
    onTopic() {}
  }
}

/** For parts that send no request: its time stands still. `lines` gets the messages of its log. */
export function createIdleHost(worker: Settings = {}) {
  const lines: string[] = []
  const logger: World['logger'] = { log: (_level, _logger, message) => void lines.push(message), isEnabled: () => true }
  const world = { ...createSimulation({ seed: 1 }).node('worker').world, logger }
  return { ...createHost(world, new Kafka({ brokers: ['broker:9092'], world }), { worker }), lines }
}
