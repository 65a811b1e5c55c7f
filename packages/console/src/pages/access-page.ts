// The page of ACLs, users and quotas.
import type { AclBinding } from '@odradek/client'
import {
  type Access,
  type Clients,
  createAcl,
  deleteAcl,
  entityText,
  operations,
  parseAcl,
  quotaNames,
  readAccess,
  removeUser,
  resourceTypes,
  setPassword,
  setQuota
} from '@odradek/operations'
import { HttpError } from '../http.ts'
import type { Route } from '../router.ts'
import { type Html, html, ROOT } from './html.ts'
import { action, confirmButton, empty, number, type Page, parseForm, type Redirect, table } from './page-parts.ts'

type Form = (name: string) => string

/** A form handler that redirects back to the page. */
const change = (path: string, run: (clients: Clients, field: Form) => Promise<unknown>): Route<Redirect> => ({
  method: 'POST',
  path: `/access/${path}`,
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
  { method: 'GET', path: '/access', run: async ({ clients }) => accessPage(await readAccess(clients)) },
  change('acls', (clients, field) => createAcl(clients, parseAcl(field))),
  change('acls/preset', (clients, field) => Promise.all(presetAcls(field).map((acl) => createAcl(clients, acl)))),
  change('acls/remove', (clients, field) => deleteAcl(clients, parseAcl(field))),
  change('users', (clients, field) => setPassword(clients, field('name'), field('password'))),
  change('users/remove', (clients, field) => removeUser(clients, field('name'))),
  change('quotas', (clients, field) =>
    setQuota(clients, { entity: field('entity'), name: field('name'), value: field('value') })
  )
]

/** The operations on each resource, as `kafka-acls --producer` and `--consumer` allow them. */
const PRESETS = new Map<string, Readonly<Record<string, readonly string[]>>>([
  ['producer', { TOPIC: ['WRITE', 'DESCRIBE', 'CREATE'], TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'] }],
  ['consumer', { TOPIC: ['READ', 'DESCRIBE'], GROUP: ['READ'] }]
])

function presetAcls(field: Form): Required<AclBinding>[] {
  const preset = PRESETS.get(field('preset'))
  if (preset === undefined) throw new HttpError(400, 'The preset must be producer or consumer')
  return Object.entries(preset)
    .filter(([resourceType]) => resourceType !== 'TRANSACTIONAL_ID' || field(resourceType) !== '')
    .flatMap(([resourceType, allowed]) =>
      allowed.map((operation) => {
        const resourceName = field(resourceType)
        // As a prefix, * would match only names that begin with a literal *.
        const patternType = resourceName === '*' ? 'LITERAL' : field('patternType')
        const own: Record<string, string> = { resourceType, resourceName, patternType, operation }
        return parseAcl((name) => own[name] ?? field(name))
      })
    )
}

const presetForm = (preset: string, more: Html): Html =>
  action(
    `Allow a ${preset}`,
    html`<form method="post" action="${ROOT}/access/acls/preset"><input type="hidden" name="preset" value="${preset}">
<label>Principal<input name="principal" placeholder="User:alice" required></label><label>Topic<input name="TOPIC" placeholder="orders, or * for all" required></label>${more}
<label class="check"><input type="checkbox" name="patternType" value="PREFIXED">All names with this prefix</label><button class="main">Allow</button></form>`
  )

const options = (names: readonly string[]): Html[] => names.map((name) => html`<option>${name}</option>`)

const remove = (path: string, thing: string, fields: Readonly<Record<string, string>>): Html =>
  confirmButton('Remove', { path: `/access/${path}`, question: `Remove ${thing}?`, fields })

function accessPage({ acls, users, quotas }: Access): Page {
  return {
    title: 'Access',
    main: html`<h1>Access</h1><h2>ACLs</h2>${aclPart(acls)}<h2>Users with passwords</h2>${userPart(users)}<h2>Quotas</h2>${quotaPart(quotas)}`
  }
}

function aclPart(acls: Access['acls']): Html {
  if (typeof acls === 'string') return empty(acls)
  const rows = acls.map((acl) => [
    acl.principal,
    html`<span class="tag ${acl.permission === 'DENY' ? 'error' : 'good'}">${acl.permission}</span>`,
    acl.operation,
    describeResource(acl),
    acl.host,
    remove('acls/remove', `this ACL of ${acl.principal}`, { ...acl })
  ])
  return html`${table(['Principal', 'Permission', 'Operation', 'Resource', 'Host', ''], rows, 'There are no ACLs.')}
<div class="buttons">${presetForm('producer', html`<label>Transactional id<input name="TRANSACTIONAL_ID" placeholder="none"></label>`)}
${presetForm('consumer', html`<label>Group<input name="GROUP" placeholder="billing, or * for all" required></label>`)}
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

function userPart(users: Access['users']): Html {
  if (typeof users === 'string') return empty(users)
  const rows = users.map(({ name, mechanisms }) => [
    name,
    mechanisms.join(', '),
    remove('users/remove', `the passwords of ${name}`, { name })
  ])
  return html`${table(['User', 'Mechanisms', ''], rows, 'No user has a SCRAM password. Passwords for PLAIN are in the settings of the brokers.')}
${action(
  'New user or password',
  html`<form method="post" action="${ROOT}/access/users"><label>Name<input name="name" autocomplete="off" required></label>
<label>Password<input name="password" type="password" autocomplete="new-password" required></label><button class="main">Set</button></form>`
)}`
}

function quotaPart(quotas: Access['quotas']): Html {
  if (typeof quotas === 'string') return empty(quotas)
  const rows = quotas.flatMap(({ entity, quotas: limits }) =>
    Object.entries(limits).map(([name, value]) => [
      entityText(entity),
      name,
      number(value),
      remove('quotas', `the quota ${name}`, { entity: entityText(entity), name })
    ])
  )
  return html`${table(['For', 'Quota', '#Value', ''], rows, 'No client has a quota.')}
${action(
  'New quota',
  html`<form method="post" action="${ROOT}/access/quotas">
<label>For<input name="entity" placeholder="user=alice, client-id=*" required></label>
<label>Quota<select name="name">${options(quotaNames)}</select></label>
<label>Value<input name="value" inputmode="decimal" required></label><button class="main">Set</button>
<p class="hint">Bytes per second for each broker, or per cent of a thread. A * is the default for all that have no quota of their own.</p></form>`
)}`
}
