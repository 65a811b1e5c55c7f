// The client's failure contract for the async calls of Streams: each one rejects, hangs and runs slowly.
import assert from 'node:assert/strict'
import { currentSignal, type ProcessorContext, StreamsBuilder, Topology } from '../../src/index.ts'
import { exactlyOnce, SESSION_MS, text } from '../simulated.ts'
import { App, CLASSIC, failureOf, scenario } from './app.ts'

const LIMIT_MS = 3000
const OPTIONS = { consumer: { maxPollIntervalMs: LIMIT_MS } }
const hang = () => new Promise<void>(() => {})
const warnings = (app: App, pattern: RegExp) => app.machine.warnings.filter((line) => pattern.test(line))

function calling(kind: string, act: (signal: AbortSignal) => Promise<void>): Topology {
  if (kind === 'function') {
    const builder = new StreamsBuilder()
    builder.stream('in', text).foreach(() => act(currentSignal() ?? assert.fail()))
    return builder.build()
  }
  const supplier = () => {
    let context: ProcessorContext<string, string>
    const on = (step: string) => (step === kind ? act(context.signal ?? assert.fail()) : undefined)
    const init = (given: typeof context) => {
      context = given
      context.schedule(2000, 'WALL_CLOCK_TIME', () => on('punctuator'))
      return on('init')
    }
    return { init, process: () => on('process'), close: () => on('close') }
  }
  return new Topology().addSource('source', 'in', text).addProcessor('p', supplier, 'source')
}

for (const kind of ['function', 'init', 'process', 'punctuator']) {
  scenario(
    `${kind}: a hang ends RUNNING, aborts the signal, and is reported and named by close`,
    async (app, cluster) => {
      const signals: AbortSignal[] = []
      const streams = await app.start(
        OPTIONS,
        calling(kind, (signal) => {
          signals.push(signal)
          return hang()
        })
      )
      await app.send('a')
      await cluster.sleep(4 * LIMIT_MS)
      assert.deepEqual([streams.state, signals.map(({ aborted }) => aborted)], ['REBALANCING', [true]])
      assert.ok(warnings(app, /still waiting.*async call/).length >= 2)
      assert.equal(streams.health().isStalled, true)
      assert.ok(Number(streams.metrics().get('oldest-work-age-ms')) >= LIMIT_MS)

      await streams.close({ timeoutMs: 1000 })
      assert.equal(warnings(app, /abandoned unfinished.*async call/).length, 1)
      assert.equal(warnings(app, /abandoned/).length, 1)
    }
  )

  scenario(`${kind}: slow calls are committed without a warning`, async (app, cluster) => {
    await using streams = await app.start(
      OPTIONS,
      calling(kind, () => cluster.sleep(1500))
    )
    await app.send('abcde')
    await app.untilCommitted(5)
    assert.deepEqual([streams.state, app.machine.warnings], ['RUNNING', []])
  })

  scenario(`${kind}: a rejection stops the application with that error`, async (app) => {
    await app.send('a')
    const streams = app.create(
      OPTIONS,
      calling(kind, () => Promise.reject(new Error('broken')))
    )
    await streams.start().catch(() => {})
    assert.match(await failureOf(app, streams), /broken/)
  })
}

for (const [name, options] of Object.entries({ streams: {}, classic: CLASSIC, 'exactly once': exactlyOnce })) {
  scenario(`${name}: calls survive a dependency's outage that outlasts task.timeout.ms`, async (app, cluster) => {
    const recovery = cluster.sleep(6 * LIMIT_MS)
    const act = (signal: AbortSignal) =>
      new Promise<void>((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason))
        void recovery.then(resolve)
      })
    await using streams = await app.start({ ...OPTIONS, ...options, taskTimeoutMs: LIMIT_MS }, calling('function', act))
    await app.send('a')
    await cluster.until(() => streams.health().isStalled)
    await app.untilCommitted(1)
    await cluster.until(() => streams.state === 'RUNNING' && !streams.health().isStalled)
  })

  for (const heeds of [true, false]) {
    scenario(
      `${name}: a call that is always too slow, and ${heeds ? 'heeds' : 'ignores'} its signal, ends in ERROR`,
      async (app, cluster) => {
        const act = (signal: AbortSignal) =>
          new Promise<void>((resolve, reject) => {
            if (heeds) signal.addEventListener('abort', () => reject(signal.reason))
            void cluster.sleep(2 * LIMIT_MS).then(resolve)
          })
        const streams = await app.start({ ...OPTIONS, ...options, taskTimeoutMs: LIMIT_MS }, calling('function', act))
        await app.send('a')
        await cluster.until(() => streams.state === 'ERROR', 45_000)
        assert.match(String(streams.error), /task\.timeout\.ms/)
      }
    )
  }

  scenario(`${name}: a call is aborted when its session has expired`, async (app, cluster) => {
    let signal: AbortSignal | undefined
    const streams = await app.start(
      options,
      calling('function', (given) => {
        signal = given
        return hang()
      })
    )
    await app.send('a')
    await cluster.sleep(2000)
    {
      using _ = cluster.cutOff('a')
      await cluster.sleep(2 * SESSION_MS)
    }
    await cluster.until(() => signal?.aborted && streams.state === 'REBALANCING', 40_000)
    await streams.close({ timeoutMs: 0 })
  })
}

scenario(
  'another instance takes over from one that hangs during a revocation',
  async (app, cluster) => {
    const streams = await app.start({ ...OPTIONS, commitIntervalMs: 8000 }, calling('function', hang))
    for (const partition of [0, 1]) await app.send('a', 'in', partition)
    await cluster.until(() => streams.health().oldest)
    await using _ = await new App(cluster, 'b').start(
      OPTIONS,
      calling('function', async () => {})
    )
    for (const partition of [0, 1]) await app.untilCommitted(1, 'in', partition)
    assert.equal(streams.state, 'REBALANCING')
    await streams.close({ timeoutMs: 0 })
  },
  { topics: { in: 2 } }
)

scenario('close without a timeout waits for a call that outlasts max.poll.interval.ms', async (app, cluster) => {
  const steps: string[] = []
  const streams = await app.start(
    OPTIONS,
    calling('function', async () => {
      steps.push('begun')
      await cluster.sleep(4 * LIMIT_MS)
      steps.push('ended')
    })
  )
  await app.send('a')
  await cluster.until(() => steps.length > 0)
  await streams.close()
  assert.deepEqual(steps, ['begun', 'ended'])
})

scenario('close names a processor whose own close hangs', async (app) => {
  const streams = await app.start(OPTIONS, calling('close', hang))
  await streams.close({ timeoutMs: 1000 })
  assert.equal(warnings(app, /abandoned unfinished.*close\(\) of task 0_0/).length, 1)
})

scenario('an async restore listener that rejects is logged', async (app, cluster) => {
  {
    await using _ = await app.start()
    await app.process('a')
  }
  const next = new App(cluster, 'b')
  const reject = () => Promise.reject(new Error('broken'))
  await using _ = await next.start({
    stateRestoreListener: { onRestoreStart: reject, onBatchRestored: reject, onRestoreEnd: reject }
  })
  await next.process('b')
  assert.equal(warnings(next, /listener has failed/).length, 3)
})

scenario('an unreachable cluster is not a stall', async (app, cluster) => {
  const streams = await app.start({ consumer: { maxPollIntervalMs: 10_000 } })
  await app.process('a')
  using _ = cluster.cutOff('a')
  for (let second = 0; second < 20; second++) {
    await cluster.sleep(1000)
    assert.equal(streams.health().isStalled, false)
  }
  assert.equal(streams.health().isReachable, false)
  await streams.close({ timeoutMs: 0 })
})

scenario(
  'an exactly-once application outlasts task.timeout.ms while no broker responds',
  async (app, cluster) => {
    const streams = await app.start({ ...exactlyOnce, taskTimeoutMs: 30_000, commitIntervalMs: 1000 })
    await app.process('a')
    {
      using _ = cluster.cutOff('a')
      await cluster.sleep(240_000)
    }
    assert.equal(streams.error, undefined)

    await app.send('b')
    await app.untilCommitted(2)
    assert.deepEqual(await cluster.values('out'), ['a', 'ab'])
  },
  { settings: { 'log.retention.ms': '-1' } }
)
