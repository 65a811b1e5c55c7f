// The child process of batch-checker.ts. It exits when the node exits.

import { Script } from 'node:vm'
import { Lru } from '@odradek/base'
import type { BatchCheck, BatchVerdict } from '@odradek/broker'
import { BatchChecks } from '@odradek/registry-server/batch-checks'
import { SchemaRegistry } from '@odradek/schema-registry'
import { endWithParent } from '../services/supervisor.ts'
import type { CheckerOptions, FromChecker, ToChecker } from './batch-checker.ts'
import { openRegistry } from './open-registry.ts'

const LOOK_UP_MS = 8000
const CHECK_MS = 15_000
const WORK_MS = 3000
const QUICK_WORK_MS = 200
const SLOW_TOPIC_MS = 60_000
const SLOW_TOPICS_MAX = 1000
const CALL_WORK = new Script('globalThis[Symbol.for("odradek.work")]()')

class TooSlow extends Error {}

/** For each slow topic, the time until which the second process validates it. */
const slowTopics = new Lru<string, number>(SLOW_TOPICS_MAX)

function runLimited(work: () => void, topic: string): boolean {
  if (!options.isQuick) return runWithin(WORK_MS, work)
  if ((slowTopics.get(topic) ?? 0) > performance.now()) throw new TooSlow()
  if (runWithin(QUICK_WORK_MS, work)) return true
  slowTopics.set(topic, performance.now() + SLOW_TOPIC_MS)
  throw new TooSlow()
}

/**
 * Can interrupt even a regular expression. Only CPU time counts toward rejecting a record, because the machine may be
 * overloaded.
 */
function runWithin(workMs: number, work: () => void): boolean {
  Object.assign(globalThis, { [Symbol.for('odradek.work')]: work })
  for (const timeout of [workMs, 3 * workMs]) {
    const before = process.cpuUsage()
    try {
      CALL_WORK.runInThisContext({ timeout, displayErrors: false })
      return true
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
      const { user, system } = process.cpuUsage(before)
      if ((user + system) / 1000 >= workMs / 3) return false
    }
  }
  throw new TooSlow('the machine is too busy')
}

function connect({ client, url, userInfo }: CheckerOptions): SchemaRegistry {
  const limits = { timeoutMs: LOOK_UP_MS, requestTimeoutMs: LOOK_UP_MS / 2, retries: 0 }
  if (url) {
    const [username, ...password] = userInfo?.split(':') ?? []
    return new SchemaRegistry({
      ...limits,
      url,
      auth: userInfo ? { username, password: password.join(':') } : undefined
    })
  }
  if (client === undefined) throw new Error('this node has no listener for brokers')
  // Validation does not depend on compatibility levels, so it must not warn about them.
  const registry = openRegistry({ ...client, matchConfluent: false })
  const fetch = async (address: string | URL | Request): Promise<Response> => {
    const { pathname, search } = new URL(String(address))
    const { status, body } = await registry.handle({ method: 'GET', url: pathname + search, headers: {} })
    return new Response(body, { status })
  }
  return new SchemaRegistry({ ...limits, url: 'http://_schemas', fetch })
}

let options: CheckerOptions
let checks: BatchChecks | undefined

async function check(request: BatchCheck): Promise<BatchVerdict> {
  checks ??= new BatchChecks({ registry: connect(options), monotonicMs: () => performance.now(), runLimited })
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new Error('the schema registry is not responding')), CHECK_MS)
  return await Promise.race([checks.check(request), late.promise]).finally(() => clearTimeout(timer))
}

process.on('message', (message: ToChecker) => {
  if ('options' in message) {
    options = message.options
    return
  }
  const { id, request } = message
  const respond = (response: FromChecker) => process.send?.(response)
  check(request).then(
    (verdict) => respond({ id, verdict }),
    (error: Error) => respond({ id, failure: error.message, isSlow: error instanceof TooSlow })
  )
})
endWithParent()
