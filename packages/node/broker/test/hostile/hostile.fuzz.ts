// The largest, deepest and most frequent requests of every API of broker and controller, from a user without rights and
// from one with few, against a node with a heap of 256 MB. The node lives, logs no error, gives its memory back, and a
// bystander never waits long. Runs FUZZ_SECONDS (15) in the order of FUZZ_SEED (1), or until all inputs are sent;
// FUZZ_ONLY is a regular expression for their names, and FUZZ_SKIP the number of inputs that an earlier run has sent.
// FUZZ_SNAPSHOT is a file for the node's heap at the end. A node without an authorizer gets a quarter of the time.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { brokerHandlers, controllerHandlers } from '../../src/node/handler-tables.ts'
import { requestBodies } from '../support/requests.ts'
import { hostileInputs } from './inputs.ts'
import type { NodeKind } from './node.ts'
import { type RawInput, rawInputs } from './raw-inputs.ts'
import { type SpecialInput, specialInputs } from './special-inputs.ts'
import { Target } from './target.ts'

const seconds = Number(process.env.FUZZ_SECONDS ?? 15)
const seed = process.env.FUZZ_SEED ?? '1'
const only = new RegExp(process.env.FUZZ_ONLY ?? '')
const skipped = Number(process.env.FUZZ_SKIP ?? 0)
const WAIT_MS_MAX = 200
/** Longer turns are listed. A turn may hold several requests and a collection, so they are no failure. */
const TURN_MS_AIM = 50
/** The calibration time of the machine on which the waits were measured. */
const CALIBRATION_MS = 2.1
/** The best attempt counts, because a full collection or the first compilation may fall into one. */
const ATTEMPTS_MAX = 3
/** Groups, transactional ids and metrics stay, within their limits. */
const KEPT_MIB_MAX = 200
const LOGGED_BYTES_MAX = 2 * 1024 ** 2
/** Without an authorizer anybody may also change the cluster, and stop it. These are the requests of applications. */
const FOR_OPEN_NODE =
  /^(Produce|Fetch|Metadata|List|Describe|Offset|Find|Join|Sync|Heartbeat|Leave|Consumer|ShareGroup|Streams|TxnOffset).*as operator$|^(growth|pattern|subscription)/

function allInputs(target: Target): (SpecialInput | RawInput)[] {
  const { topicId } = target
  const handlers = [
    ...Array.from(brokerHandlers().values(), (handler) => ({ ...handler, isForController: false })),
    ...Array.from(controllerHandlers().values(), (handler) => ({ ...handler, isForController: true }))
  ]
  const generated = handlers.flatMap(({ api, request: codec, maxVersion, isForController }) => {
    // The newest versions name topics by id, so the last one with names is tried too.
    const byName = {
      Produce: 12,
      Fetch: 12,
      OffsetCommit: 9,
      OffsetFetch: 9,
      AddPartitionsToTxn: 3,
      TxnOffsetCommit: 5
    }[api.name]
    return [maxVersion, byName ?? []].flat().flatMap((version) => {
      const body = requestBodies({ topicId })[api.name](version).good
      return hostileInputs({ codec, version, body, topicId }).flatMap((input) =>
        (input.isForOperator ? ['operator'] : ['nobody', 'few']).map((user) => ({
          ...input,
          user,
          isForController,
          name: `${isForController ? 'controller: ' : ''}${api.name} v${version}: ${input.name}`
        }))
      )
    })
  })
  const prng = createPrng(seed)
  const requests = [...specialInputs(target), ...generated].map((input) => ({
    ...input,
    name: `${input.name}, as ${input.user}`
  }))
  return [...requests, ...rawInputs()]
    .map((input) => ({ ...input, order: prng.below(1 << 30) }))
    .filter(({ name }) => only.test(name))
    .sort((a, b) => a.order - b.order)
}

async function attempt(target: Target, input: SpecialInput | RawInput) {
  const problems: string[] = []
  let waitMs = Number.POSITIVE_INFINITY
  let turnMs = Number.POSITIVE_INFINITY
  for (let attempts = 0; attempts < ATTEMPTS_MAX && (waitMs > WAIT_MS_MAX || turnMs > TURN_MS_AIM); attempts++) {
    const report = await target.send(input).catch((cause) => {
      throw new Error(`${input.name}: ${cause.message}`, { cause })
    })
    const slowness = Math.max(1, report.calibrationMs / CALIBRATION_MS)
    waitMs = Math.min(waitMs, report.waitMs / slowness)
    turnMs = Math.min(turnMs, report.turnMs / slowness)
    if (report.errors.length > 0) problems.push(`the node logged ${report.errors[0]}`)
    if (report.loggedBytes > LOGGED_BYTES_MAX) problems.push(`the node logged ${report.loggedBytes} bytes`)
  }
  if (waitMs > WAIT_MS_MAX) problems.push(`the bystander waited ${Math.round(waitMs)} ms`)
  return { waitMs, turnMs, problems: [...new Set(problems)].map((problem) => `${input.name}: ${problem}`) }
}

async function fuzz(t: TestContext, kind: NodeKind, seconds: number, selected: RegExp): Promise<void> {
  using target = await Target.start(kind)
  const before = await target.report('collect')
  const inputs = allInputs(target).filter(({ name }) => selected.test(name))
  const endMs = performance.now() + seconds * 1000
  const waits: { name: string; waitMs: number; turnMs: number }[] = []
  const problems: string[] = []
  for (const input of inputs.slice(skipped)) {
    if (performance.now() > endMs) break
    const outcome = await attempt(target, input)
    waits.push({ name: input.name, waitMs: outcome.waitMs, turnMs: outcome.turnMs })
    problems.push(...outcome.problems)
  }
  const longest = waits.sort((a, b) => b.waitMs - a.waitMs).slice(0, 15)
  t.diagnostic(`${skipped + waits.length} of ${inputs.length} inputs; the longest waits:`)
  for (const { name, waitMs } of longest) t.diagnostic(`${Math.round(waitMs)} ms: ${name}`)
  const slow = waits.filter(({ turnMs }) => turnMs > TURN_MS_AIM).sort((a, b) => b.turnMs - a.turnMs)
  t.diagnostic(`${slow.length} inputs with a turn of the event loop above ${TURN_MS_AIM} ms:`)
  for (const { name, turnMs } of slow) t.diagnostic(`${Math.round(turnMs)} ms: ${name}`)
  await target.readAsAdministrator()
  const after = await target.report('collect')
  const [heapMib, bufferMib] = [after.heapBytes - before.heapBytes, after.bufferBytes - before.bufferBytes].map(
    (bytes) => Math.round(bytes / 1024 ** 2)
  )
  const kept = `${heapMib} MiB of the heap and ${bufferMib} MiB of buffers stay`
  t.diagnostic(kept)
  assert.ok(problems.length === 0, problems.join('\n'))
  assert.ok(heapMib + bufferMib < KEPT_MIB_MAX, kept)
}

const options = { timeout: (seconds + 600) * 1000 }

test(`no client harms another, FUZZ_SEED=${seed}`, options, (t) => fuzz(t, 'usual', seconds, /./))

test(`no client harms another without an authorizer, FUZZ_SEED=${seed}`, options, (t) =>
  fuzz(t, 'open', seconds / 4, FOR_OPEN_NODE)
)
