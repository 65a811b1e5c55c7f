import type { AlterOp } from '@odradek/config'
import { CONFIG_RESOURCE_BROKER_LOGGER, CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  CommandSetting,
  ConfigResourceType,
  declarationField,
  ErrorCode,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  type Input,
  parseGroupTexts,
  parsePauseRequest,
  QueueSetting,
  readDeclarationRequest
} from '@odradek/protocol'
import { CLUSTER_NAME, WILDCARD } from '@odradek/security'
import {
  ALTER_CONFIGS,
  CLUSTER,
  configsCode,
  DESCRIBE,
  DESCRIBE_CONFIGS,
  forEachItem,
  GROUP,
  READ,
  TOPIC,
  WRITE
} from '../access/access.ts'
import { createGate, type Gate } from '../access/gate.ts'
import {
  alterBrokerLoggers,
  type ConfigOutcome,
  invalidRequest,
  refuseAlteration,
  screenResources,
  whenAltered
} from '../cluster/config-admin.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type Resource = IncrementalAlterConfigsRequest['resources'][number]

const OPERATIONS: readonly (AlterOp['op'] | undefined)[] = ['SET', 'DELETE', 'APPEND', 'SUBTRACT']
const { BACKUP_INTERVAL, BACKUP_MARKS, HELD_BACKUPS, LAST_BACKUP, RESTORE_STATE } = CommandSetting
const BACKUP_STATUS: readonly string[] = [BACKUP_INTERVAL, BACKUP_MARKS, HELD_BACKUPS, LAST_BACKUP]

export const incrementalAlterConfigsHandler = defineHandler<
  NodeContext,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse
>(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, handleIncrementalAlterConfigs, {
  access: forEachItem('resources', (resource, asked) =>
    isWorkersPause(resource, asked.gate) ||
    isWritersDeclaration(resource, asked.gate) ||
    isBackupStatus(resource, asked.gate)
      ? ErrorCode.NONE
      : configsCode(ALTER_CONFIGS)(resource, asked)
  ),
  failure: (request, errorCode) => ({
    responses: request.resources.map(({ resourceType, resourceName }) => ({ errorCode, resourceType, resourceName }))
  })
})

/** A worker may request a pause of its own queue, or of a group in it. It may neither end a pause nor change any other setting. */
function isWorkersPause({ resourceType, resourceName, configs }: Resource, gate: Gate): boolean {
  if (resourceType !== CONFIG_RESOURCE_TOPIC || configs.length !== 1) return false

  const [{ name, configOperation, value }] = configs
  const isRequest = parsePauseRequest(findWorkersPause(name, value ?? '') ?? '') !== undefined
  if (OPERATIONS[configOperation] !== 'SET' || !isRequest) return false

  const mayUseTopic = gate.shows(READ, TOPIC, resourceName) && gate.shows(WRITE, TOPIC, resourceName)
  return mayUseTopic && gate.shows(READ, GROUP, resourceName)
}

/** Undefined if the change does anything else. */
function findWorkersPause(name: string, value: string): string | undefined {
  if (name !== QueueSetting.GROUPS) return name === QueueSetting.WORKER_PAUSE ? value : undefined

  const [fields, ...others] = parseGroupTexts(value)?.values() ?? []
  const isOnlyField = fields !== undefined && others.length === 0 && Object.keys(fields).length === 1
  return isOnlyField ? (fields.workerPause ?? undefined) : undefined
}

/** A writer may ask whether its declaration is in force. `limitDeclaration` keeps that from changing a setting. */
function isWritersDeclaration(resource: Resource, gate: Gate): boolean {
  const { resourceType, resourceName, configs } = resource
  const isDeclaration = configs.length === 0 && readDeclarationRequest(resource) !== undefined
  return resourceType === CONFIG_RESOURCE_TOPIC && isDeclaration && gate.shows(WRITE, TOPIC, resourceName)
}

function limitDeclaration(resource: Resource, gate: Gate | undefined): Resource {
  const declaration = readDeclarationRequest(resource)
  if (declaration === undefined || (gate?.shows(ALTER_CONFIGS, TOPIC, resource.resourceName) ?? true)) return resource
  return { ...resource, unknownTaggedFields: [declarationField({ ...declaration, isReadOnly: true })] }
}

/** A user who may back up the whole cluster may record its backups, and that the cluster is in use. */
function isBackupStatus({ resourceType, resourceName, configs }: Resource, gate: Gate): boolean {
  if (resourceType !== ConfigResourceType.BROKER || resourceName !== '' || configs.length === 0) return false

  const isStatus = configs.every(({ name, configOperation, value }) => {
    if (name === RESTORE_STATE) return OPERATIONS[configOperation] === 'SET' && value === 'used'
    // A variable would make the nodes read from a config provider.
    return BACKUP_STATUS.includes(name) && !value?.includes('${')
  })
  return (
    isStatus &&
    [DESCRIBE, DESCRIBE_CONFIGS].every((operation) => gate.shows(operation, CLUSTER, CLUSTER_NAME)) &&
    gate.shows(READ, TOPIC, WILDCARD)
  )
}

async function handleIncrementalAlterConfigs(
  node: NodeContext,
  request: IncrementalAlterConfigsRequest,
  context: RequestContext
): Promise<Input<IncrementalAlterConfigsResponse>> {
  const { forwarded, responses } = await screenResources(request.resources, (resource) =>
    respond(node, resource, request.validateOnly, context)
  )
  if (forwarded.length === 0) return { responses }
  const gate = createGate(node, context)
  const resources = forwarded.map((resource) => limitDeclaration(resource, gate))
  const response = await node.callController('incrementalAlterConfigs', { ...request, resources }, context)
  if (!request.validateOnly) await whenAltered(node, forwarded)
  return { responses: [...responses, ...response.responses] }
}

/** Returns undefined for a resource that must be forwarded to the controller. */
async function respond(
  node: NodeContext,
  resource: Resource,
  validateOnly: boolean,
  context: RequestContext
): Promise<ConfigOutcome | undefined> {
  const isLogger = resource.resourceType === CONFIG_RESOURCE_BROKER_LOGGER
  const ops: AlterOp[] = []
  for (const { name, configOperation, value } of resource.configs) {
    const op = OPERATIONS[configOperation]
    if (op === undefined) return invalidRequest(`Unknown operation type ${configOperation}.`)
    ops.push({ name, op, value })
  }

  if (isLogger) return alterBrokerLoggers(node, resource, ops, validateOnly)
  return refuseAlteration(node, resource, { ops, deletesOthers: false }, context)
}
