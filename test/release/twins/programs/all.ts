// The user's programs. Write each from the manual of the latest release.
import { type ConnectPlan, chooseSink, chooseSource, runConnect } from './connect.ts'
import { type ConsumerPlan, chooseConsumer, runConsumer } from './consumer.ts'
import { chooseKafkajs, type KafkajsPlan, runKafkajs } from './kafkajs.ts'
import { chooseQueue, chooseShare, type QueuePlan, runQueue, runShare, type SharePlan } from './queue.ts'
import { chooseStreams, runStreams, type StreamsPlan } from './streams.ts'

export type Program = ConsumerPlan | KafkajsPlan | QueuePlan | SharePlan | StreamsPlan | ConnectPlan
export type ProgramKind = Program['kind']

export const PROGRAMS = {
  consumer: { weight: 8, choose: chooseConsumer, run: runConsumer },
  kafkajs: { weight: 2, choose: chooseKafkajs, run: runKafkajs },
  queue: { weight: 3, choose: chooseQueue, run: runQueue },
  share: { weight: 1, choose: chooseShare, run: runShare },
  streams: { weight: 7, choose: chooseStreams, run: runStreams },
  sink: { weight: 4, choose: chooseSink, run: runConnect },
  source: { weight: 1, choose: chooseSource, run: runConnect }
}
