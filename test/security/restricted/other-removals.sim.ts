import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CHEAP_PROGRAMS, testRemovals } from './removals.ts'
import { declareAcls, listAcls, PROGRAMS, runTrial } from './trial.ts'

for (const program of PROGRAMS.filter((each) => !CHEAP_PROGRAMS.includes(each))) testRemovals(program)

for (const [name, topic] of [
  ['connect', 'connect-configs'],
  ['mirrorTarget', 'mm2-offsets.west.internal']
]) {
  test(`${name} fails at startup if it may not read ${topic}`, async () => {
    const program = PROGRAMS.find((each) => each.name === name) ?? assert.fail()
    const acls = listAcls(program).filter(
      ({ operation, resourceName }) => operation !== 'READ' || resourceName !== topic
    )
    const { error } = await runTrial(program, { user: declareAcls(name, acls) })
    assert.match(String(error), new RegExp(`^TOPIC_AUTHORIZATION_FAILED: ${topic}.*permission Read`))
  })
}
