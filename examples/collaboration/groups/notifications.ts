// A plain consumer: it finds the users that a message mentions.
import type { Consumer, Kafka } from 'odradek'
import { type Message, messages, parseMessage } from '../messages.ts'
import type { Reader } from './group.ts'

const KEPT = 200

export function notifications(kafka: Kafka): Reader {
  let mentions: (Message & { to: string[] })[] = []
  let consumer: Consumer | undefined
  return {
    start: async () => {
      consumer = kafka.consumer({ groupId: 'notifications', autoCommitIntervalMs: 300 })
      void consumer.run(messages.name, ({ rawValue }) => {
        const message = parseMessage(rawValue)
        const to = message?.text.toLowerCase().match(/(?<=(?<![\p{L}\p{N}])@)[\p{L}\p{N}]+/gu)
        if (!message || !to) return
        mentions = [{ ...message, to }, ...mentions].slice(0, KEPT)
      })
    },
    stop: async () => consumer?.close(),
    forget: async () => {
      mentions = []
    },
    results: () => mentions
  }
}
