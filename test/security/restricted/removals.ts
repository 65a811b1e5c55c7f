// Removes each permission of a program in turn. The program must then report that permission and its resource, in an
// error or a warning. If it runs as before, its role asks for too much, unless the program lists a reason.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RoleAcl } from '@odradek/security'
import { type AnyProgram, declareAcls, listAcls, PROGRAMS, runTrial } from './trial.ts'

export const CHEAP_PROGRAMS = PROGRAMS.filter(({ name }) => ['producer', 'classicMember'].includes(name))

const IMPLIED: Readonly<Record<string, string>> = {
  READ: 'DESCRIBE',
  WRITE: 'DESCRIBE',
  DELETE: 'DESCRIBE',
  ALTER: 'DESCRIBE',
  ALTER_CONFIGS: 'DESCRIBE_CONFIGS'
}

const formatAcl = ({ operation, resourceType, resourceName }: RoleAcl) => `${operation} ${resourceType} ${resourceName}`

/** A request that needs only an implied operation reports that one. */
function isNamedIn(line: string, { operation, resourceType, resourceName }: RoleAcl): boolean {
  const operations = [operation, IMPLIED[operation] ?? operation].map((name) => name.replace('_', ''))
  const resource = resourceType === 'CLUSTER' ? 'cluster' : resourceName.replace('*', '')
  const advice = new RegExp(`(permission|ACL|needs|grant).*\\b(${operations.join('|')})\\b`, 'i')
  return advice.test(line) && line.includes(resource)
}

export function testRemovals(program: AnyProgram): void {
  const all = listAcls(program)

  // The other roles of this program have their own.
  const tested = program.name === 'mirrorAcls' ? all.filter(({ resourceType }) => resourceType === 'CLUSTER') : all

  for (const acl of tested) {
    const others = all.filter((other) => other !== acl)
    const implying = others.map((other) => formatAcl(other).replace(/^\w+/, (name) => IMPLIED[name] ?? ''))
    if (implying.includes(formatAcl(acl))) continue

    const reason = program.unreported?.[formatAcl(acl)]
    const isHiding = program.hiding?.includes(formatAcl(acl))
    const failure = isHiding ? 'misses the resource' : 'reports it'
    test(`${program.name} without ${formatAcl(acl)} ${reason ? `runs: ${reason}` : failure}`, async () => {
      const hasPolicy = program.refusal === undefined
      const { error, complaints } = await runTrial(program, { user: declareAcls(program.name, others), hasPolicy })
      const lines = error === undefined ? complaints : [String(error), ...complaints]

      if (reason !== undefined) assert.deepEqual(lines, [])
      else if (isHiding) assert.notEqual(error, undefined)
      else
        assert.ok(
          lines.some((line) => isNamedIn(line, acl)),
          lines.join('\n') || 'the permission is not needed'
        )
    })
  }
}
