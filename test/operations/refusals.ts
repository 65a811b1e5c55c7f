// Makes each call of an admin fail in turn.
import assert from 'node:assert/strict'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { KeyedResult } from '../../packages/libraries/client/src/admin/keyed-result.ts'

/** The result of any call: it rejects when it is awaited, and its outcomes have one failed item. */
function refusal(): KeyedResult<never> {
  const errors = new Map([['item', new KafkaError(ErrorCode.POLICY_VIOLATION, { message: 'refused by the test' })]])
  return new KeyedResult(Promise.resolve({ values: new Map<string, never>(), errors }))
}

/** A view of `target` whose calls return the result of `replace`, unless that is undefined. */
function intercepted<T extends object>(target: T, replace: (method: string) => unknown): T {
  return new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => replace(String(name)) ?? member.apply(target, args)
    }
  })
}

/**
 * Repeats `work`, and each time refuses the first call from a line of the source that has not had a refusal yet.
 * `check` follows each attempt. Returns the calls whose refusal did not fail the work.
 */
export async function refuseEach(
  work: (watch: <T extends object>(target: T) => T) => Promise<unknown>,
  check: (hasFailed: boolean) => Promise<unknown>
): Promise<string[]> {
  const lines = new Set<string>()
  const tolerated = new Set<string>()
  for (;;) {
    let refused: string | undefined
    const replace = (method: string) => {
      const callers = String(new Error().stack).match(/(?<=\/src\/)[\w/-]+\.ts:\d+/g) ?? []
      const line = `${method} ${callers[0]}`
      if (refused !== undefined || lines.has(line)) return undefined
      lines.add(line)
      refused = `${method} in ${callers[0]?.split(':')[0]}`
      return refusal()
    }
    const error = await work((target) => intercepted(target, replace)).then(() => undefined, String)
    if (error !== undefined) assert.match(error, /refused by the test/, `${refused}: ${error}`)
    await check(error !== undefined).catch((cause) => assert.fail(`after ${refused}: ${cause}`))
    if (refused === undefined) break
    if (error === undefined) tolerated.add(refused)
  }
  assert.ok(lines.size > 1)
  return [...tolerated].sort()
}
