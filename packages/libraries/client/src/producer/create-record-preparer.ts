import { type ProducerSettings, producerConfigDefinitions } from '@odradek/config'
import type { World } from '@odradek/world'
import { resolveOptions } from '../options.ts'
import { RecordPreparer } from './prepared-record.ts'
import type { ProducerOptions } from './producer.ts'

/** Checks and serializes records as a producer with these options does. */
export function createRecordPreparer(options: ProducerOptions, world: World): RecordPreparer {
  const { settings } = resolveOptions<ProducerSettings>('producer', producerConfigDefinitions, options)
  return new RecordPreparer(settings, world)
}
