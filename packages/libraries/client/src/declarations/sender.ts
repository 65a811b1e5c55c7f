// Sends one topic's declaration to the controller, or applies it from the client if the brokers record none.
//
// The request waits for the controller, and a broker responds in order. It therefore has its own connection, on which
// it delays no records. That connection stays open only during a deployment, so that a closing client can withdraw.
import { OdradekError } from '@odradek/base'
import {
  ConfigResourceType,
  DEAD_LETTER_SETTINGS,
  DECLARATION_TIMES,
  type DeclarationRequest,
  type DeclarationResponse,
  declarationField,
  ErrorCode,
  ExtensionTag,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  type Obstacle,
  planDeclaration,
  readDeclarationResponse
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import { describeConfigs, incrementalAlterConfigs } from '../admin/configs.ts'
import { awaitConfigPropagation } from '../admin/propagation.ts'
import { errorForCode, KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'

interface Result {
  readonly obstacles: readonly Obstacle[]
  /** Undefined if the declaration need not be sent again. */
  readonly repeatMs?: number
}

const { contestedMs, repeatMs } = DECLARATION_TIMES
/** The number of senders that hold a value through each connection. */
const holderCounts = new WeakMap<ClientConnection, number>()

export class DeclarationSender {
  readonly #cluster: Cluster
  readonly #topic: string
  #request: DeclarationRequest
  /** The connection of the last response, while that was contested. */
  #holding: ClientConnection | undefined
  #isStopped = false

  constructor(cluster: Cluster, topic: string, request: DeclarationRequest) {
    this.#cluster = cluster
    this.#topic = topic
    this.#request = request
  }

  /** Rejects only for a bug. */
  async send(): Promise<Result> {
    const options = { isBackground: true, timeoutMs: this.#cluster.requestTimeoutMs }
    try {
      const response = await this.#cluster.retry('Declaring a topic', options, (signal) => this.#ask(signal))
      if (response === undefined) return { obstacles: await this.#applyWithoutRecords() }

      if (!response.isWaiting) this.#request = { ...this.#request, isEstablished: true }
      await this.#awaitPropagation(response.changed)
      return { obstacles: response.obstacles, repeatMs: response.isContested ? contestedMs : repeatMs }
    } catch (error) {
      if (!(error instanceof OdradekError)) throw error
      const isMissing = error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
      const isOutage = !isMissing && (!(error instanceof KafkaError) || error.retriable)
      return { obstacles: [], repeatMs: isOutage ? contestedMs : repeatMs }
    }
  }

  /** Lets a rollback apply at once. If the request is lost, the hold expires instead. */
  withdraw(): void {
    if (this.#holding !== undefined) this.#write(this.#holding, { isWithdrawn: true }).catch(() => {})
    this.stop()
  }

  stop(): void {
    this.#isStopped = true
    this.#hold(undefined)
  }

  /** Resolves to undefined if the cluster records no declarations, or does not let this user ask. */
  async #ask(signal: AbortSignal): Promise<DeclarationResponse | undefined> {
    const cluster = this.#cluster
    const anyConnection = await cluster.connectTo({ anyNode: true }, { signal })
    if (this.#isStopped || !anyConnection.apiVersions.hasExtension(ExtensionTag.DECLARATION)) return undefined

    const connection = await cluster.connectTo({ anyNode: true }, { signal, purpose: 'declaration' })
    try {
      const [result] = (await this.#write(connection, {}, signal)).responses
      const response = readDeclarationResponse(result)
      const error = errorForCode(result.errorCode, result.errorMessage)
      // The controller knows every topic, so a missing one is not retried.
      if (error?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        throw new KafkaError(error.errorCode, { retriable: false })
      if (error?.retriable) throw error

      this.#hold(response?.isContested && !this.#isStopped ? connection : undefined)
      return response
    } finally {
      if (connection.inFlight === 0 && !holderCounts.get(connection)) connection.close()
    }
  }

  #write(connection: ClientConnection, more: Partial<DeclarationRequest>, signal?: AbortSignal) {
    const unknownTaggedFields = [declarationField({ ...this.#request, ...more })]
    const resource = { resourceType: ConfigResourceType.TOPIC, resourceName: this.#topic, unknownTaggedFields }
    const body = { resources: [{ ...resource, configs: [] }] }
    const options = { signal, waitMs: this.#cluster.requestTimeoutMs }
    return connection.send(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, body, options)
  }

  #hold(connection: ClientConnection | undefined): void {
    if (this.#holding !== undefined) holderCounts.set(this.#holding, (holderCounts.get(this.#holding) ?? 0) - 1)
    if (connection !== undefined) holderCounts.set(connection, (holderCounts.get(connection) ?? 0) + 1)
    this.#holding = connection
  }

  /** Without records, every override is an operator's. Without DescribeConfigs, nothing can be compared. */
  async #applyWithoutRecords(): Promise<Obstacle[]> {
    if (this.#isStopped) return []

    const resource = { type: 'TOPIC', name: this.#topic } as const
    const names = Object.keys({ ...DEAD_LETTER_SETTINGS, ...this.#request.settings })
    const described = await describeConfigs(this.#cluster, [resource], { names }).outcomes()
    const [[config], [failure]] = [described.values.values(), described.errors.values()]
    if (failure?.retriable) throw failure
    if (config === undefined) return []

    const entries = config.entries.values()
    const settings = new Map(
      entries.map(({ name, value, source }) => [name, { value, isOverride: source === 'DYNAMIC_TOPIC_CONFIG' }])
    )
    const obstacles: Obstacle[] = []
    const changed: string[] = []
    for (const step of planDeclaration(this.#request, { settings, recorded: new Map() })) {
      const { name, value } = step
      if (step.kind === 'blocked') obstacles.push({ name, reason: step.reason })
      if (step.kind !== 'change') continue

      const altered = await incrementalAlterConfigs(this.#cluster, [{ ...resource, ops: [{ name, value }] }]).outcomes()
      const [error] = altered.errors.values()
      if (error?.retriable) throw error
      if (error === undefined) changed.push(name)
      else if (error.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) obstacles.push({ name, reason: 'denied' })
      else obstacles.push({ name, reason: 'refused', message: error.message })
    }
    await this.#awaitPropagation(changed)
    return obstacles
  }

  /** The program's next request may rely on the change, as a job does on its queue's limit. */
  async #awaitPropagation(changed: readonly string[]): Promise<void> {
    const declared = Object.entries({ ...DEAD_LETTER_SETTINGS, ...this.#request.settings })
    const values = declared.flatMap(([name, value]) =>
      changed.includes(name) && value !== null ? [[name, value]] : []
    )
    if (values.length === 0) return

    const resource = { type: 'TOPIC', name: this.#topic } as const
    await awaitConfigPropagation(this.#cluster, resource, Object.fromEntries(values)).catch(() => {})
  }
}
