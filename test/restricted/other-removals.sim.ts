import { QUEUE_PROGRAMS, STREAMS_PROGRAMS } from './applications.ts'
import { testRemovals } from './removals.ts'
import { SERVICES } from './services.ts'

for (const program of [...QUEUE_PROGRAMS, ...STREAMS_PROGRAMS, ...SERVICES]) testRemovals(program)
