// docs/reference/permissions.md, from the table of roles.
import { formatPlaceholder, ROLE_NAMES, ROLES, type Role, type RolePermission } from '@odradek/security'

const INTRODUCTION = `# Permissions by role

A role is the list of ACLs that one kind of program needs. [Grant it](../operate/secure/security.md#grant-a-role) with \`odradek acl grant\`, \`odradek apply\` or the console.
The cluster stores only the ACLs, so roles also work with Apache Kafka.

- Uppercase words stand for the role's names. Each name can be a list, and \`…\` marks a prefixed ACL.
- Read, Write, Delete and Alter imply Describe, and AlterConfigs implies DescribeConfigs.
- A role includes all its rows. If you write ACLs by hand, omit the rows whose purpose you do not need. No program needs Create for a topic that exists.
- A name can be \`*\` or a prefix, unless the role derives other names from it. \`--topic-prefix orders.\` (\`topicPrefix\` in a file) makes one name a prefix, and so for the other names.
  \`--prefix\` (\`patternType: prefix\`) makes every name a prefix, so a role that derives names refuses it.
`

const NOTES: Readonly<Record<string, string>> = {
  producer: 'This is `kafka-acls --producer`.',
  consumer: 'This is `kafka-acls --consumer`.',
  'dead-letter-consumer':
    "Retry topics with other names than the default need their own ACLs. The console's *Send all dead letters back* writes to the original topic, so it also needs Write on `TOPIC`, and Read on the group `odradek-console-replay-DEAD_LETTER_TOPIC`.",
  'queue-worker': 'The permissions on the `.set-aside` topic are needed even if it does not exist.',
  'outbox-relay': 'Add `queue-producer` for each queue.',
  'streams-application':
    'The prefix of the application `shop` also covers the topics of an application `shop-eu`, so let no id start with another id and a hyphen. List a dead letter topic as an output.',
  'connect-worker':
    'Connectors use the same user. Add `producer` for the topics of each source and for dead letter topics, and `consumer` with the group `connect-NAME` for each sink.',
  'mirror-source':
    'Brokers hide the topics and groups on which the user has no permission, so MirrorMaker skips them without a warning.',
  'mirror-target':
    'These names are those of the default replication policy. With `IdentityReplicationPolicy`, also grant the permissions on `SOURCE.…` on each copied topic.',
  'mirror-acls':
    'Add it to `mirror-target` only if you cannot declare the ACLs in both clusters. In the source, the user also needs Describe on the cluster: `kafka-acls --add --allow-principal User:NAME --operation Describe --cluster`.',
  'schema-registry': "A built-in registry uses the node's user, which also needs Describe on the cluster.",
  'http-service': 'Omit Write if pages only read.',
  backup:
    'These permissions also let it record the backup for the doctor, in the `odradek.backup.*` settings other than `odradek.backup.max.age.ms`. [A restore](../operate/backup/backup.md#a-secured-cluster) needs other permissions.'
}

const formatOperation = (name: string): string =>
  name.toLowerCase().replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())

function formatResource({ resourceType, template, isPrefix }: RolePermission): string {
  const type = resourceType.toLowerCase().replace('_', ' ')
  const name = template.replace(/\{(\w+)\}/g, (_, parameter: string) => formatPlaceholder(parameter))
  return resourceType === 'CLUSTER' ? type : `${type} \`${name}${isPrefix ? '…' : ''}\``
}

/** Resources that get the same operations for the same purpose share a row. */
function formatRows(permissions: readonly RolePermission[]): string[] {
  const rows = Map.groupBy(
    permissions,
    ({ operations, purpose }) => `${operations.map(formatOperation).join(', ')} | ${purpose ?? ''}`
  )
  return Array.from(rows, ([cells, same]) => `| ${same.map(formatResource).join(', ')} | ${cells} |`)
}

export function permissionsPage(): string {
  const sections = ROLE_NAMES.map((name) => {
    const { summary, required, optional = [], permissions }: Role = ROLES[name]
    const names = [...required.map((each) => `\`${each}\``), ...optional.map((each) => `\`${each}\` (optional)`)]
    const text = [`The user ${summary}.`, names.length > 0 && `Names: ${names.join(', ')}.`, NOTES[name]]
    const table = ['| resource | operations | only for |', '|---|---|---|', ...formatRows(permissions)]
    const risks = permissions.flatMap(({ risk }) => (risk === undefined ? [] : `- The user can also ${risk}.`))
    const paragraphs = [`## ${name}`, text.filter(Boolean).join(' '), table.join('\n'), risks.join('\n')]
    return `${paragraphs.filter(Boolean).join('\n\n')}\n`
  })
  return [INTRODUCTION, ...sections].join('\n')
}
