// Starts the node of node.ts with a heap of 256 MB, sends inputs to it, and reads what an administrator and Prometheus
// read.
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { ZERO_UUID } from '@odradek/base'
import * as protocol from '@odradek/protocol'
import { AclOperation, AclPermissionType, ErrorCode, PatternType, ResourceType } from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import { createTopic } from '../support/test-broker.ts'
import { logIn } from './log-in.ts'
import type { NodeKind, Report } from './node.ts'
import type { RawInput } from './raw-inputs.ts'
import type { SpecialInput } from './special-inputs.ts'

/**
 * The users `few` and `operator` may read, write and describe resources with these beginnings. `operator` may also
 * describe the cluster.
 */
const PREFIXES = {
  [ResourceType.TOPIC]: ['topic'],
  [ResourceType.GROUP]: ['g', 'modern', 'sharing', 'streaming', 'transactional'],
  [ResourceType.TRANSACTIONAL_ID]: ['open', 'ended', 'tx']
}
/** A request that waits for other members of its group is given up after this time. */
const PATIENCE_MS = 1_500
const WAITING_APIS: readonly number[] = [protocol.ApiKey.JOIN_GROUP, protocol.ApiKey.SYNC_GROUP]

export class Target implements Disposable {
  topicId = ''
  subscriptionId = 0
  readonly #child: ChildProcess
  readonly #ports: Report
  readonly #admin: RawClient
  #serial = 0

  static async start(kind: NodeKind): Promise<Target> {
    const execArgv = [
      ...process.execArgv,
      '--max-old-space-size=256',
      '--expose-gc',
      '--disable-warning=ExperimentalWarning'
    ]
    const child = fork(join(import.meta.dirname, 'node.ts'), [kind], { execArgv })
    const ports = await nextReport(child)
    const target = new Target(child, ports, await logIn(ports.port, 'admin'))
    await target.#prepare()
    return target
  }

  private constructor(child: ChildProcess, ports: Report, admin: RawClient) {
    this.#child = child
    this.#ports = ports
    this.#admin = admin
  }

  async #prepare(): Promise<void> {
    const admin = this.#admin
    this.topicId = await createTopic(admin, 'topic')
    const creations = Object.entries(PREFIXES).flatMap(([type, names]) =>
      names.flatMap((resourceName) =>
        [AclOperation.READ, AclOperation.WRITE, AclOperation.DESCRIBE_CONFIGS].map((operation) => ({
          resourceType: Number(type),
          resourceName,
          resourcePatternType: PatternType.PREFIXED,
          principal: 'User:few',
          host: '*',
          operation,
          permissionType: AclPermissionType.ALLOW
        }))
      )
    )
    const cluster = {
      ...creations[0],
      resourceType: ResourceType.CLUSTER,
      resourceName: 'kafka-cluster',
      resourcePatternType: PatternType.LITERAL,
      operation: AclOperation.DESCRIBE
    }
    creations.push(
      ...([...creations, cluster].map((acl) => ({ ...acl, principal: 'User:operator' })) as typeof creations)
    )
    await admin.call(protocol.CreateAclsRequest, protocol.CreateAclsResponse, 3, { creations })
    const ops = [{ key: 'producer_byte_rate', value: 1e12 }]
    const entries = [{ entity: [{ entityType: 'client-id', entityName: null }], ops }]
    await admin.call(protocol.AlterClientQuotasRequest, protocol.AlterClientQuotasResponse, 1, { entries })
    const configs = [{ name: 'metrics', value: '*' }]
    const resources = [{ resourceType: protocol.ConfigResourceType.CLIENT_METRICS, resourceName: 'all', configs }]
    await admin.call(protocol.IncrementalAlterConfigsRequest, protocol.IncrementalAlterConfigsResponse, 1, {
      resources
    })
    const { GetTelemetrySubscriptionsRequest: request, GetTelemetrySubscriptionsResponse: response } = protocol
    this.subscriptionId = (await admin.call(request, response, 0, { clientInstanceId: ZERO_UUID })).subscriptionId
    for (const keyType of [protocol.CoordinatorType.GROUP, protocol.CoordinatorType.TRANSACTION]) {
      const body = { keyType, coordinatorKeys: ['any'] }
      const find = () => admin.call(protocol.FindCoordinatorRequest, protocol.FindCoordinatorResponse, 4, body)
      while ((await find()).coordinators[0].errorCode !== ErrorCode.NONE);
    }
  }

  report(message: 'take' | 'collect' = 'take'): Promise<Report> {
    const report = nextReport(this.#child)
    this.#child.send(message, () => undefined)
    return report
  }

  /** Reports when each request is answered or its connection is closed. */
  async send(input: SpecialInput | RawInput): Promise<Report> {
    if ('send' in input) {
      await input.send(await this.report())
      return this.report()
    }
    const port = input.isForController ? this.#ports.controllerPort : this.#ports.port
    const clients = await Promise.all(Array.from({ length: input.connections }, () => logIn(port, input.user)))
    const first = clients.map(() => input.frame(this.#serial++))
    await this.report()
    const mayWait = WAITING_APIS.includes(first[0].readInt16BE(4))
    const closeAll = () => {
      for (const client of clients) client.close()
    }
    const patience = mayWait ? setTimeout(closeAll, PATIENCE_MS) : undefined
    await Promise.all(
      clients.map(async (client, index) => {
        for (let sent = 0; sent < input.repeats && !client.isClosed; sent++) {
          client.socket.write(sent === 0 ? first[index] : input.frame(this.#serial++))
          await client.nextFrame()
        }
      })
    )
    clearTimeout(patience)
    closeAll()
    return this.report()
  }

  /** Fails unless groups, transactions and metrics can be read, and another user can still begin a group. */
  async readAsAdministrator(): Promise<void> {
    // The first connection has been idle for longer than connections.max.idle.ms in a whole run.
    const admin = await logIn(this.#ports.port, 'admin')
    const listed = await admin.call(protocol.ListGroupsRequest, protocol.ListGroupsResponse, 5, {})
    assert.equal(listed.errorCode, ErrorCode.NONE)
    const groups = listed.groups.map(({ groupId }) => groupId)
    await admin.call(protocol.DescribeGroupsRequest, protocol.DescribeGroupsResponse, 6, { groups })
    await admin.call(protocol.ConsumerGroupDescribeRequest, protocol.ConsumerGroupDescribeResponse, 1, {
      groupIds: groups
    })
    const transactions = await admin.call(protocol.ListTransactionsRequest, protocol.ListTransactionsResponse, 2, {})
    assert.equal(transactions.errorCode, ErrorCode.NONE)
    const topics = [{ name: 'topic', partitions: [{ partitionIndex: 0 }] }]
    const body = { groupId: `admin${this.#serial++}`, topics }
    const committed = await admin.call(protocol.OffsetCommitRequest, protocol.OffsetCommitResponse, 9, body)
    assert.equal(committed.topics[0].partitions[0].errorCode, ErrorCode.NONE)
    admin.close()
    const text = await (await fetch(`http://127.0.0.1:${this.#ports.metricsPort}/metrics`)).text()
    assert.ok(text.length < 64 * 1024 ** 2, `/metrics has ${text.length} characters`)
    const series = text.split('\n').flatMap((line) => (/^[^#]/.test(line) ? line.slice(0, line.lastIndexOf(' ')) : []))
    assert.equal(new Set(series).size, series.length, 'Prometheus refuses a series that occurs twice')
  }

  [Symbol.dispose](): void {
    this.#admin.close()
    this.#child.kill('SIGKILL')
  }
}

async function nextReport(child: ChildProcess): Promise<Report> {
  assert.ok(child.connected, 'the node has ended')
  const done = new AbortController()
  const ended = once(child, 'exit', done).then(() => assert.fail('the node has ended'))
  try {
    return (await Promise.race([once(child, 'message', done), ended]))[0]
  } finally {
    done.abort()
  }
}
