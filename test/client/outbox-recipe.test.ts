// The manual's outbox relay, with a fake database and producer. consumer/replay.e2e.ts runs it with real ones.
// Runs alone, because it registers a module hook.
import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

const PAGE = new URL('../../docs/reference/client.md', import.meta.url).href

// The page is imported instead of read, because mutants are planted by the module loader.
const hooks = registerHooks({
  load(url, context, nextLoad) {
    if (url !== PAGE) return nextLoad(url, context)
    const { source } = nextLoad(url, { ...context, format: 'module' })
    const [, code] = /### A PostgreSQL outbox.*?```js\n(.*?)```/s.exec(String(source)) ?? assert.fail('no recipe')
    return { format: 'module', source: `export default async (pool, console) => { ${code}; return relay }` }
  }
})
const { default: loadRelay } = await import(PAGE)
hooks.deregister()

/** Relays two rows, and returns the effects in order. Sending the second row fails with `code`, if there is one. */
async function relayRows(code?: string): Promise<string[]> {
  const effects: string[] = []
  const client = {
    on() {},
    off() {},
    release: (isBroken?: boolean) => isBroken && effects.push('ROLLBACK'),
    async query(text: string, ids: number[][] = []) {
      if (/^(INSERT|DELETE|COMMIT)/.test(text)) effects.push([text.split(' ')[0], ...ids].join(' '))
      return { rows: [{ id: 1 }, { id: 2 }] }
    }
  }
  const send = async (_topic: string, { headers: { id } }: { headers: { id: number } }) => {
    await setImmediate()
    if (id === 2 && code !== undefined) throw Object.assign(new Error(code), { code })
    effects.push(`sent ${id}`)
  }

  const relay = await loadRelay({ ...client, connect: () => client }, { error() {} })
  await relay({ send }).catch((error: Error) => effects.push(error.message))
  return effects
}

test('the outbox recipe deletes a row only after it is sent or parked', async () => {
  assert.deepEqual(await relayRows(), ['sent 1', 'sent 2', 'DELETE 1,2', 'COMMIT'])
  assert.deepEqual(await relayRows('CLIENT_CLOSED'), ['sent 1', 'ROLLBACK', 'CLIENT_CLOSED'])
  for (const code of ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'])
    assert.deepEqual(await relayRows(code), ['sent 1', 'INSERT 2', 'DELETE 1,2', 'COMMIT'])
})
