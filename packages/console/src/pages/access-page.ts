// The page of ACLs, users and quotas.
import type { AclBinding, ClientQuota } from '@odradek/client'
import {
  type Access,
  type Clients,
  createAcl,
  deleteAcl,
  entityText,
  operations,
  paginate,
  parseAcl,
  quotaNames,
  type RoutePermission,
  readAccess,
  removeUser,
  resourceTypes,
  setPassword,
  setQuota,
  wholeNumber
} from '@odradek/operations'
import {
  allowsPattern,
  expandGrant,
  formatPlaceholder,
  listRoleParameters,
  ROLE_NAMES,
  ROLE_PARAMETERS,
  ROLES,
  type Role,
  type RoleName,
  type RoleParameter
} from '@odradek/security'
import { HttpError } from '../http.ts'
import type { Route } from '../router.ts'
import { type Html, html, type Part, ROOT } from './html.ts'
import {
  action,
  confirmButton,
  empty,
  number,
  type Page,
  pager,
  parseForm,
  type Redirect,
  searchForm,
  table
} from './page-parts.ts'

type Form = (name: string) => string

/** A form handler that redirects back to the page. */
const change = (
  path: string,
  permission: RoutePermission,
  run: (clients: Clients, field: Form) => Promise<unknown>
): Route<Redirect> => ({
  method: 'POST',
  path: `/access/${path}`,
  permission,
  run: async ({ clients, request }) => {
    const form = parseForm(request.body)
    // Do not trim a password, or a name that the cluster listed, because whitespace is significant in both.
    await run(
      clients,
      (name) => (name === 'password' || path.endsWith('/remove') ? form.get(name) : form.get(name)?.trim()) ?? ''
    )
    return { location: '/access' }
  }
})

export const accessRoutes: readonly Route<Page | Redirect>[] = [
  {
    method: 'GET',
    path: '/access',
    permission: 'broker: filtered',
    run: async ({ clients, query }) => accessPage(await readAccess(clients), query)
  },
  change('acls', 'broker: Alter cluster', (clients, field) => createAcl(clients, parseAcl(field))),
  change('acls/preset', 'broker: Alter cluster', (clients, field) =>
    Promise.all(parseRoleAcls(field).map((acl) => createAcl(clients, acl)))
  ),
  change('acls/remove', 'broker: Alter cluster', (clients, field) => deleteAcl(clients, parseAcl(field))),
  change('users', 'broker: Alter cluster', (clients, field) => setPassword(clients, field('name'), field('password'))),
  change('users/remove', 'broker: Alter cluster', (clients, field) => removeUser(clients, field('name'))),
  change('quotas', 'broker: AlterConfigs cluster', (clients, field) =>
    setQuota(clients, { entity: field('entity'), name: field('name'), value: field('value') })
  )
]

/** The roles of applications, with the titles of their forms. */
const ROLE_FORMS: readonly (readonly [RoleName, string])[] = [
  ['producer', 'Allow a producer'],
  ['consumer', 'Allow a consumer'],
  ['dead-letter-consumer', 'Allow a consumer with dead letters'],
  ['queue-producer', 'Allow adding to a queue'],
  ['queue-worker', 'Allow a queue worker'],
  ['streams-application', 'Allow a Streams application']
]

function parseRoleAcls(field: Form): Required<AclBinding>[] {
  const role = ROLE_NAMES.find((name) => name === field('preset'))
  if (role === undefined) throw new HttpError(400, `The preset must be one of ${ROLE_NAMES.join(', ')}`)

  // The name of a group or a transactional id may contain a comma.
  const readNames = (parameter: RoleParameter): string[] => {
    const text = field(formatPlaceholder(parameter))
    const names = ROLE_PARAMETERS[parameter].isTopicLike ? text.split(',') : [text]
    return names.map((name) => name.trim()).filter((name) => name !== '')
  }
  const names = Object.fromEntries(listRoleParameters(role).map((parameter) => [parameter, readNames(parameter)]))
  const grant = { role, names, isPrefix: field('patternType') === 'PREFIXED' }

  return expandGrant(grant, (parameter) => `the ${ROLE_PARAMETERS[parameter].label.toLowerCase()}`).map((acl) => {
    const own: Record<string, string> = { ...acl }
    return parseAcl((name) => own[name] ?? field(name))
  })
}

function roleInput(role: RoleName, parameter: RoleParameter): Html {
  const { label, isTopicLike } = ROLE_PARAMETERS[parameter]
  const { required }: Role = ROLES[role]
  const isRequired = required.includes(parameter)
  const hint = `${isTopicLike ? 'names, with commas' : 'a name'}${allowsPattern(role, parameter) ? ', or *' : ''}`
  return html`<label>${label}<input name="${formatPlaceholder(parameter)}" placeholder="${isRequired ? hint : 'none'}"${isRequired && html` required`}></label>`
}

function roleForm([role, title]: (typeof ROLE_FORMS)[number]): Html {
  const parameters = listRoleParameters(role)
  const prefix =
    parameters.every((parameter) => allowsPattern(role, parameter)) &&
    html`<label class="check"><input type="checkbox" name="patternType" value="PREFIXED">All names with this prefix</label>`
  return action(
    title,
    html`<form method="post" action="${ROOT}/access/acls/preset"><input type="hidden" name="preset" value="${role}">
<label>Principal<input name="principal" placeholder="User:alice" required></label>${parameters.map((parameter) => roleInput(role, parameter))}
${prefix}<button class="main">Allow</button></form>`
  )
}

const options = (names: readonly string[]): Html[] => names.map((name) => html`<option>${name}</option>`)

const remove = (path: string, thing: string, fields: Readonly<Record<string, string>>): Html =>
  confirmButton('Remove', { path: `/access/${path}`, question: `Remove ${thing}?`, fields })

/** A longer list is searched and paginated here instead of in the browser. */
const WHOLE_LIST_MAX = 1000

interface List<T> {
  readonly noun: string
  readonly columns: readonly string[]
  readonly whenEmpty: string
  /** The text that a search looks at. */
  searchText(item: T): string
  row(item: T): Part[]
}

function listTable<T>(items: readonly T[], list: List<T>, query: URLSearchParams): Html {
  const search = query.get('search')?.trim().toLowerCase() ?? ''
  const found = search === '' ? items : items.filter((item) => list.searchText(item).toLowerCase().includes(search))
  const whenEmpty = items.length === 0 ? list.whenEmpty : `No ${list.noun} matches the search.`
  if (found.length <= WHOLE_LIST_MAX) return table(list.columns, found.map(list.row), whenEmpty)

  const parameter = `${list.noun.toLowerCase()}-page`
  const page = paginate(found, wholeNumber(query.get(parameter), parameter, { least: 1 }) ?? 1)
  const unsorted = { query, current: '', columns: {} }
  return html`${table(list.columns, page.items.map(list.row), whenEmpty, unsorted)}${pager(page, list.noun, query, parameter)}`
}

function accessPage({ acls, users, quotas }: Access, query: URLSearchParams): Page {
  const limits = typeof quotas === 'string' ? quotas : quotas.flatMap(listLimits)
  const isLong = [acls, users, limits].some((list) => typeof list !== 'string' && list.length > WHOLE_LIST_MAX)
  const search =
    (isLong || query.has('search')) && searchForm(query.get('search') ?? '', 'Search ACLs, users and quotas')
  return {
    title: 'Access',
    main: html`<h1>Access</h1>${search}<div id="results"><h2>ACLs</h2>${aclPart(acls, query)}<h2>Users with passwords</h2>${userPart(users, query)}<h2>Quotas</h2>${quotaPart(limits, query)}</div>`
  }
}

const ACLS: List<Required<AclBinding>> = {
  noun: 'ACL',
  columns: ['Principal', 'Permission', 'Operation', 'Resource', 'Host', ''],
  whenEmpty: 'There are no ACLs.',
  searchText: (acl) => [acl.principal, acl.permission, acl.operation, describeResource(acl), acl.host].join(' '),
  row: (acl) => [
    acl.principal,
    html`<span class="tag ${acl.permission === 'DENY' ? 'error' : 'good'}">${acl.permission}</span>`,
    acl.operation,
    describeResource(acl),
    acl.host,
    remove('acls/remove', `this ACL of ${acl.principal}`, { ...acl })
  ]
}

function aclPart(acls: Access['acls'], query: URLSearchParams): Html {
  if (typeof acls === 'string') return empty(acls)
  return html`${listTable(acls, ACLS, query)}
<div class="buttons">${ROLE_FORMS.map(roleForm)}
${action(
  'New ACL',
  html`<form method="post" action="${ROOT}/access/acls">
<label>Principal<input name="principal" placeholder="User:alice" required></label>
<label>Permission<select name="permission"><option>ALLOW</option><option>DENY</option></select></label>
<label>Operation<select name="operation">${options(operations)}</select></label>
<label>Resource<select name="resourceType">${options(resourceTypes)}</select></label>
<label>Name<input name="resourceName" placeholder="orders, or * for all"></label>
<label>Which is<select name="patternType"><option value="LITERAL">the whole name</option><option value="PREFIXED">a prefix of names</option></select></label>
<label>Host<input name="host" placeholder="*"></label><button class="main">Add</button></form>`
)}</div>`
}

const describeResource = ({ resourceType, resourceName, patternType }: Required<AclBinding>): string =>
  `${resourceType.toLowerCase().replaceAll('_', ' ')} ${resourceName}${patternType === 'PREFIXED' ? '…' : ''}`

const USERS: List<Exclude<Access['users'], string>[number]> = {
  noun: 'user',
  columns: ['User', 'Mechanisms', ''],
  whenEmpty: 'No user has a SCRAM password. Passwords for PLAIN are in the settings of the brokers.',
  searchText: ({ name, mechanisms }) => [name, ...mechanisms].join(' '),
  row: ({ name, mechanisms }) => [
    name,
    mechanisms.join(', '),
    remove('users/remove', `the passwords of ${name}`, { name })
  ]
}

function userPart(users: Access['users'], query: URLSearchParams): Html {
  if (typeof users === 'string') return empty(users)
  return html`${listTable(users, USERS, query)}
${action(
  'New user or password',
  html`<form method="post" action="${ROOT}/access/users"><label>Name<input name="name" autocomplete="off" required></label>
<label>Password<input name="password" type="password" autocomplete="new-password" required></label><button class="main">Set</button></form>`
)}`
}

interface Limit {
  readonly entity: string
  readonly name: string
  readonly value: number
}

const listLimits = ({ entity, quotas }: ClientQuota): Limit[] =>
  Object.entries(quotas).map(([name, value]) => ({ entity: entityText(entity), name, value }))

const QUOTAS: List<Limit> = {
  noun: 'quota',
  columns: ['For', 'Quota', '#Value', ''],
  whenEmpty: 'No client has a quota.',
  searchText: ({ entity, name }) => `${entity} ${name}`,
  row: ({ entity, name, value }) => [
    entity,
    name,
    number(value),
    remove('quotas', `the quota ${name}`, { entity, name })
  ]
}

function quotaPart(limits: readonly Limit[] | string, query: URLSearchParams): Html {
  if (typeof limits === 'string') return empty(limits)
  return html`${listTable(limits, QUOTAS, query)}
${action(
  'New quota',
  html`<form method="post" action="${ROOT}/access/quotas">
<label>For<input name="entity" placeholder="user=alice, client-id=*" required></label>
<label>Quota<select name="name">${options(quotaNames)}</select></label>
<label>Value<input name="value" inputmode="decimal" required></label><button class="main">Set</button>
<p class="hint">Bytes per second for each broker, or per cent of a thread. A * is the default for all that have no quota of their own.</p></form>`
)}`
}
