export { GROUP_METADATA_TOPIC, isInternalTopic, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
