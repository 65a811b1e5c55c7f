export * from '@odradek/kafkajs'
export { default } from '@odradek/kafkajs'
