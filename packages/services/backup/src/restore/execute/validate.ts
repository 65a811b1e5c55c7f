// Checks whether the cluster would accept each action, without changing anything. A broker checks permissions first, so
// a request that has no validate-only mode is sent for a nonexistent partition.
import { errorText, OdradekError, SCHEMAS_TOPIC } from '@odradek/base'
import { createAclRules, type Right } from '@odradek/operations/acl-rules'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  ExtensionValue,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  ProduceRequest,
  ProduceResponse,
  type RestoringUser
} from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import type { Finding } from '../../findings/findings.ts'
import type { Job } from '../../job.ts'
import type { ClusterSnapshot } from '../plan/context.ts'
import { hasDeliveries } from '../plan/groups.ts'
import type { Actions, PlannedTopic } from '../plan/plan.ts'
import { isDenied } from '../read/cluster.ts'
import {
  addConfigs,
  addQuotas,
  createTopics,
  finalizeTopicConfigs,
  listRegistryTopic,
  planInternalReplicas,
  toNewTopic
} from './requests.ts'

const ANY_BROKER = { anyNode: true } as const
const VALIDATE = { validateOnly: true }
const TOPIC_RESOURCE = 2
const LAST_COMMIT_BY_NAME = 9
const LAST_PRODUCE_BY_NAME = 12
const NO_PARTITION = ExtensionValue.RESTORE_PROBE_PARTITION

const isTrimmed = ({ selections }: PlannedTopic): boolean => selections.some(({ log }) => log.startOffset > 0)

export async function validate(job: Job, actions: Actions, cluster: ClusterSnapshot): Promise<Finding[]> {
  const { topics, schemas, settings, queueGroups } = actions
  const written = new Set([...topics.map(({ name }) => name), ...(schemas.records.length > 0 ? [SCHEMAS_TOPIC] : [])])
  const { users, findings } = await probeWrites(job, [...written])
  findings.push(...(await probePermissions(job, topics)), ...(await checkSavedAcls(job, actions, users)))

  const final = [...topics.map((topic) => toNewTopic({ ...topic, interim: {} })), ...listRegistryTopic(schemas)]
  const errors = [
    ...(await createTopics(job, topics.map(toNewTopic), VALIDATE)),
    ...(await createTopics(job, final, VALIDATE))
  ]
  const canTier = cluster.brokers.values('remote.log.storage.system.enable').includes('true')
  for (const [name, error] of new Map(errors)) {
    const isTiered = !canTier && topics.find((each) => each.name === name)?.configs['remote.storage.enable'] === 'true'
    if (isDenied(error)) findings.push({ code: 'PERMISSION_MISSING', operation: 'Create', resource: `topic ${name}` })
    else
      findings.push({
        code: 'REQUEST_REJECTED',
        subject: `topic ${name}`,
        problem: error.message,
        topic: name,
        isTiered
      })
  }

  const check = (subject: string, request: Promise<unknown>) =>
    request.catch((error) => {
      if (!(error instanceof OdradekError) || error.retriable) throw error
      findings.push({ code: 'REQUEST_REJECTED', subject, problem: errorText(error) })
    })
  const resumed = topics.filter(({ name, sentinel }) => cluster.topics.get(name)?.sentinel === sentinel)
  await check('the topic settings', finalizeTopicConfigs(job, resumed, VALIDATE))
  await check("the settings of the queues' groups", addConfigs(job, queueGroups, VALIDATE))
  if (settings !== undefined) {
    await check('the saved settings', addConfigs(job, [...settings.overrides, ...settings.configs], VALIDATE))
    await check('the saved quotas', addQuotas(job, settings.quotas, VALIDATE))
    await check('more replicas of internal topics', planInternalReplicas(job, settings.internalReplicationFactor))
  }
  return findings
}

function toDenial(
  errorCode: number,
  { operation, topic, group }: { operation: string; topic: string; group?: string }
): Finding[] {
  const code = 'PERMISSION_MISSING'
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return [{ code, operation: 'Alter', resource: 'cluster' }]
  if (errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED)
    return [{ code, operation, resource: `group ${group}`, group }]
  return errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? [{ code, operation, resource: `topic ${topic}` }] : []
}

/**
 * Asks each broker whether this client may restore the topics. `users` has the identities under which the brokers see
 * this client, unless it is a super user.
 */
async function probeWrites({ cluster }: Job, names: readonly string[]) {
  const topicData = names.map((name) => ({ name, partitionData: [{ index: NO_PARTITION, records: Buffer.alloc(0) }] }))
  const request = { acks: ExtensionValue.RESTORE_ACKS, timeoutMs: 0, topicData }
  const responses = await cluster.retry('Asking the brokers', {}, async (signal) => {
    const { nodes } = await cluster.metadata([], { refresh: true, signal })
    const options = { maxVersion: LAST_PRODUCE_BY_NAME, signal }
    const ask = (node: number) => cluster.attempt({ node }, ProduceRequest, ProduceResponse, request, options)
    return await Promise.all([...nodes.keys()].map(async (node) => ({ node, topics: (await ask(node)).responses })))
  })

  const users = new Set<string>()
  const findings = responses.flatMap(({ node, topics }) =>
    topics.flatMap(({ name: topic, partitionResponses: [{ errorCode, errorMessage }] }) => {
      const denial = toDenial(errorCode, { operation: 'Write', topic })
      if (errorCode === ErrorCode.NONE && errorMessage) users.add(errorMessage)
      if (errorCode === ErrorCode.NONE || denial.length > 0) return denial

      const reason = 'only Odradek 0.11 or later can write records at given offsets'
      throw new OdradekError('USAGE', `Broker ${node} does not support restores: ${reason}.`)
    })
  )
  return { users: Array.from(users, (text): RestoringUser => JSON.parse(text)), findings }
}

async function probePermissions({ cluster }: Job, topics: readonly PlannedTopic[]): Promise<Finding[]> {
  const probe = (name: string) => ({ name, partitions: [{ partitionIndex: NO_PARTITION }] })
  const altering = {
    ...VALIDATE,
    resources: topics.map(({ name }) => ({ resourceType: TOPIC_RESOURCE, resourceName: name }))
  }
  const altered = await cluster.call(
    ANY_BROKER,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
    altering
  )
  const findings = altered.responses.flatMap(({ errorCode, resourceName: topic }) =>
    toDenial(errorCode, { operation: 'AlterConfigs', topic })
  )

  const deleting = { topics: topics.filter(isTrimmed).map(({ name }) => probe(name)) }
  const deleted = await cluster.call(ANY_BROKER, DeleteRecordsRequest, DeleteRecordsResponse, deleting)
  for (const { name: topic, partitions } of deleted.topics) {
    findings.push(...toDenial(partitions[0].errorCode, { operation: 'Delete', topic }))
  }

  // Share groups need the same permissions as consumer groups.
  const positions = topics.flatMap((topic) => topic.positions)
  for (const [group, own] of Map.groupBy(positions, (position) => position.group)) {
    const request = { groupId: group, topics: [...new Set(own.map(({ topic }) => topic))].map(probe) }
    const options = { maxVersion: LAST_COMMIT_BY_NAME }
    const committed = await cluster.call(ANY_BROKER, OffsetCommitRequest, OffsetCommitResponse, request, options)
    for (const { name: topic, partitions } of committed.topics) {
      findings.push(...toDenial(partitions[0].errorCode, { operation: 'Read', topic, group }))
    }
  }
  return findings
}

/** Saved ACLs take effect before the records are written, so they also apply to the user who runs the restore. */
async function checkSavedAcls({ admin }: Job, { topics, settings }: Actions, users: readonly RestoringUser[]) {
  const findings: Finding[] = []
  if (users.length === 0 || !settings?.acls.length) return findings

  // A resource that still has no ACL stays as accessible as the probes found it.
  const decide = createAclRules([...(await admin.describeAcls()), ...settings.acls])
  const may = (operation: Right['operation'], resourceType: Right['resourceType'], resourceName = CLUSTER_NAME) =>
    users.every((user) => decide(user, { operation, resourceType, resourceName }).isAllowed)
  const need = (...[operation, type, name]: Parameters<typeof may>): void => {
    const resource = name === undefined ? 'cluster' : `${type.toLowerCase()} ${name}`
    if (!may(operation, type, name))
      findings.push({ code: 'PERMISSION_MISSING', operation, resource, isBySavedAcls: true })
  }

  need('ALTER', 'CLUSTER')
  need('ALTER_CONFIGS', 'CLUSTER')
  for (const topic of topics) {
    const { name, positions } = topic
    if (!may('CREATE', 'CLUSTER')) need('CREATE', 'TOPIC', name)
    for (const each of ['WRITE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'] as const) need(each, 'TOPIC', name)
    if (isTrimmed(topic)) need('DELETE', 'TOPIC', name)
    if (positions.some(hasDeliveries)) need('CLUSTER_ACTION', 'CLUSTER')

    for (const group of new Set(positions.map((position) => position.group))) {
      need('READ', 'TOPIC', name)
      need('READ', 'GROUP', group)
      need('DESCRIBE', 'GROUP', group)
    }
  }
  return findings
}
