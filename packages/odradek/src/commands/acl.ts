// odradek acl: grants a role to a user, and shows the rule that allows or denies an operation.
import type { AclBinding } from '@odradek/client'
import { AclOperation, AclPermissionType, PatternType, ResourceType } from '@odradek/protocol'
import {
  type AuthorizerSettings,
  authorizerSettings,
  CLUSTER_NAME,
  type Decision,
  expandGrant,
  formatPlaceholder,
  Identity,
  listRoleParameters,
  parsePrincipal,
  ROLE_NAMES,
  ROLE_PARAMETER_NAMES,
  ROLE_PARAMETERS,
  type RoleParameter,
  StandardAuthorizer
} from '@odradek/security'
import { type Arguments, type OptionSpec, runVerb, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, readBytes, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'

export const acl = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('acl', verbs, args, io)

const types = {
  topic: ResourceType.TOPIC,
  group: ResourceType.GROUP,
  'transactional-id': ResourceType.TRANSACTIONAL_ID
} as const

const why: Verb = {
  spec: {
    usage: 'acl why USER OPERATION RESOURCE',
    about: `Shows whether USER is allowed to perform OPERATION, and which ACL decides it. RESOURCE is cluster or TYPE:NAME, where TYPE is one of ${Object.keys(types).join(', ')}.`,
    exitCodes: { 0: 'the operation is allowed', 1: 'the operation is denied, or the command failed' },
    options: {
      host: { value: 'ADDRESS', help: "the client's address (default: an address that no ACL mentions)" },
      'broker-config': {
        value: 'FILE',
        help: "a broker's server.properties, from which to read super.users and allow.everyone.if.no.acl.found"
      }
    },
    least: 3,
    most: 3
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const [user, operationName, resource] = args.rest
      const principal = parsePrincipal(toPrincipal(user))
      const operation = numberIn(AclOperation, operationName)
      const [type, name] = parseResource(resource)
      const ofBroker = await brokerSettings(args, io)
      const acls = await kafka.admin(await adminSettings(settings)).describeAcls()
      // If the broker's settings are unreadable, the `default` rule still shows whether the resource has any ACL.
      const rules = new StandardAuthorizer(ofBroker ?? { superUsers: new Set(), allowsWithoutAcl: true })
      for (const [index, binding] of acls.entries()) rules.setAcl(String(index), aclRow(binding))
      const identity = new Identity({ principal, host: args.text('host') ?? '', proof: 'none' })
      const decision = rules.decide(identity, operation, type, name)
      const isGuessed = ofBroker === undefined && decision.isAllowed && decision.rule === 'default'
      const isAllowed = decision.isAllowed && !isGuessed
      const what = `${identity.name} may ${isAllowed ? '' : 'not '}${nameIn(AclOperation, operation)} ${resource}`
      io.out(`${what}: ${isGuessed ? 'no ACL allows it' : describeDecision(decision)}\n`)
      if (ofBroker === undefined && !isAllowed) {
        const open = isGuessed ? ', or if allow.everyone.if.no.acl.found is true' : ''
        io.out(
          `The answer is yes if the user is one of super.users${open}. To check that, add --broker-config server.properties.\n`
        )
      }
      return isAllowed ? 0 : 1
    })
}

const toPrincipal = (user: string): string => (user.includes(':') ? user : `User:${user}`)
const toFlag = (parameter: RoleParameter): string => formatPlaceholder(parameter).toLowerCase().replaceAll('_', '-')

function describeFlag(parameter: RoleParameter): [string, OptionSpec] {
  const roles = ROLE_NAMES.filter((role) => listRoleParameters(role).includes(parameter))
  const help = `the ${ROLE_PARAMETERS[parameter].label.toLowerCase()}, for ${roles.join(', ')}; can be repeated`
  return [toFlag(parameter), { value: 'NAME', isMany: true, help }]
}

const grant: Verb = {
  spec: {
    usage: 'acl grant USER ROLE',
    about: `Adds the ACLs that a kind of program needs, and prints them. ROLE is one of ${ROLE_NAMES.join(', ')}.`,
    options: {
      ...Object.fromEntries(ROLE_PARAMETER_NAMES.map(describeFlag)),
      prefix: { help: 'treat each name as a prefix' },
      'dry-run': { help: 'only print the ACLs' }
    },
    least: 2,
    most: 2
  },
  async run(args, io) {
    const [user, roleName] = args.rest
    const principal = toPrincipal(user)
    if (!/^\w+:./.test(principal)) throw usageError(`USER is a name such as alice or User:alice, not "${user}"`)
    const role = ROLE_NAMES.find((name) => name === roleName)
    if (role === undefined) throw usageError(`ROLE must be one of ${ROLE_NAMES.join(', ')}, not ${roleName}`)

    const names = Object.fromEntries(ROLE_PARAMETER_NAMES.map((name) => [name, args.texts(toFlag(name))]))
    const acls = expandGrant({ role, names, isPrefix: args.has('prefix') }, (name) => `--${toFlag(name)}`)
    if (!args.has('dry-run')) {
      await withKafka(args, io, async (kafka, settings) => {
        await kafka.admin(await adminSettings(settings)).createAcls(acls.map((acl) => ({ ...acl, principal })))
        return 0
      })
    }

    io.out(`${args.has('dry-run') ? 'would allow' : 'allowed'} for ${principal}:\n`)
    const byResource = Map.groupBy(acls, (acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`)
    for (const [resource, same] of byResource) io.out(`  ${resource}: ${same.map((acl) => acl.operation).join(', ')}\n`)
    return 0
  }
}

export const verbs: Readonly<Record<string, Verb>> = { grant, why }

async function brokerSettings(args: Arguments, io: CommandIo): Promise<AuthorizerSettings | undefined> {
  const file = args.text('broker-config')
  if (file === undefined) return undefined
  const { parseProperties } = await import('@odradek/config')
  const properties = new Map(parseProperties(readBytes(file, io)))
  return authorizerSettings((name) => properties.get(name))
}

function describeDecision({ isAllowed, rule }: Decision): string {
  if (rule === 'super user') return 'it is one of super.users'
  if (rule === 'default')
    return isAllowed ? 'the resource has no ACL, and allow.everyone.if.no.acl.found is true' : 'no ACL allows it'
  const resource = `${nameIn(ResourceType, rule.resourceType)} ${nameIn(PatternType, rule.patternType)} ${rule.resourceName}`
  return `${nameIn(AclPermissionType, rule.permissionType)} ${nameIn(AclOperation, rule.operation)} for ${rule.principal} from ${rule.host}, on ${resource}`
}

function parseResource(text: string): [type: number, name: string] {
  if (text === 'cluster') return [ResourceType.CLUSTER, CLUSTER_NAME]
  const colon = text.indexOf(':')
  const type = text.slice(0, colon)
  if (colon < 0 || !Object.hasOwn(types, type))
    throw usageError(`RESOURCE must be cluster, or one of ${Object.keys(types).join(', ')} with :NAME, not ${text}`)
  return [types[type as keyof typeof types], text.slice(colon + 1)]
}

function aclRow({
  resourceType,
  resourceName,
  patternType = 'LITERAL',
  principal,
  host = '*',
  operation,
  permission = 'ALLOW'
}: AclBinding) {
  return {
    ...{
      resourceType: numberIn(ResourceType, resourceType),
      resourceName,
      patternType: numberIn(PatternType, patternType),
      principal,
      host
    },
    operation: numberIn(AclOperation, operation),
    permissionType: numberIn(AclPermissionType, permission)
  }
}

function numberIn(table: Readonly<Record<string, number>>, name: string): number {
  // Accept both spellings: kafka-acls uses DescribeConfigs, and the authorizer log uses DESCRIBE_CONFIGS.
  const letters = (text: string): string => text.toUpperCase().replace(/[-_]/g, '')
  const found = Object.entries(table).find(([key, value]) => value > 1 && letters(key) === letters(name))
  if (found !== undefined) return found[1]
  throw usageError(`${name} is not one of ${Object.keys(table).slice(2).join(', ')}`)
}

function nameIn(table: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(table).find((name) => table[name] === value) ?? String(value)
}
