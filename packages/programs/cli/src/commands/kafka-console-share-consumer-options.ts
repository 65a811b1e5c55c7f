import type { OptionSpec } from '../tool/options.ts'
import { consoleConsumerOptions } from './kafka-console-consumer-options.ts'

const left = [
  'include',
  'partition',
  'offset',
  'from-beginning',
  'isolation-level',
  'skip-message-on-error',
  'consumer.config'
]

const own: readonly OptionSpec[] = [
  { name: 'topic', argument: { type: 'String', name: 'topic' }, description: 'Read this topic. Required.' },
  {
    name: 'consumer-config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'timeout-ms',
    argument: { type: 'Integer', name: 'timeout_ms' },
    description: 'Exit when no record has arrived for this many milliseconds.'
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'share group id' },
    description: 'Join this share group instead of console-share-consumer.'
  },
  {
    name: 'reject',
    description: 'Reject each printed record instead of accepting it. The group does not receive it again.'
  },
  {
    name: 'reject-message-on-error',
    description: 'Reject a record that cannot be formatted and continue, instead of exiting.'
  },
  {
    name: 'release',
    description: 'Release each printed record instead of accepting it, so that it is delivered again.'
  },
  {
    name: 'enable-systest-events',
    description: 'Print shutdown_complete before exiting, for test harnesses.'
  }
]

/** The options of kafka-console-consumer that apply here, and those for share groups. */
export const consoleShareConsumerOptions: readonly OptionSpec[] = [
  ...own,
  ...consoleConsumerOptions.filter(({ name }) => !left.includes(name) && !own.some((spec) => spec.name === name))
]
