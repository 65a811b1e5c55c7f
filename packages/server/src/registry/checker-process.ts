// The process of batch-checker.ts. It ends with the node.

import { Script } from 'node:vm'
import type { BatchCheck, BatchVerdict } from '@odradek/broker'
import { BatchChecks } from '@odradek/registry-server/batch-checks'
import { SchemaRegistry } from '@odradek/schema-registry'
import { endWithParent } from '../services/supervisor.ts'
import type { CheckerOptions, FromChecker, ToChecker } from './batch-checker.ts'
import { openRegistry } from './open-registry.ts'

const LOOK_UP_MS = 8000
const CHECK_MS = 15_000
const WORK_MS = 3000
const CALL_WORK = new Script('globalThis[Symbol.for("odradek.work")]()')

/** Stops even a regular expression. Only CPU time counts against a record, because the machine may be starved. */
function runLimited(work: () => void): boolean {
  Object.assign(globalThis, { [Symbol.for('odradek.work')]: work })
  for (const timeout of [WORK_MS, 3 * WORK_MS]) {
    const before = process.cpuUsage()
    try {
      CALL_WORK.runInThisContext({ timeout, displayErrors: false })
      return true
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
      const { user, system } = process.cpuUsage(before)
      if ((user + system) / 1000 >= WORK_MS / 3) return false
    }
  }
  throw new Error('the machine is too busy')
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
  const registry = openRegistry(client)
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
  const timer = setTimeout(() => late.reject(new Error('the schema registry gives no response')), CHECK_MS)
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
    (error: Error) => respond({ id, failure: error.message })
  )
})
endWithParent()
