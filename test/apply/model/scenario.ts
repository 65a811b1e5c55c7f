// A cluster with its operator's file, and the judgement of each run against the model.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { countRecords, type Facts, HOUR_MS, odradek, type Run, readFacts, type Terminal, watch } from '../operator.ts'
import {
  differs,
  type Expectation,
  expect,
  type File,
  findFacts,
  hasTopic,
  MIN_ISR,
  retentionMs,
  type State,
  toState
} from './model.ts'
import { readPasswords } from './passwords.ts'
import { render } from './render.ts'
import type { Services } from './services.ts'

export interface Attempt {
  readonly flags: string
  readonly text: string
  readonly isComplete?: boolean
  readonly expected: Expectation
  /** No state of the cluster lets it change anything. */
  readonly mustRefuse: boolean
}

/** Over all scenarios of this process. */
export const tally = {
  applied: 0,
  refusedRightly: 0,
  failedInFault: 0,
  appliedInFault: 0,
  overlapping: 0,
  interrupted: 0
}

export class Scenario {
  readonly cluster: SimulatedCluster
  readonly random: Prng
  readonly services: Services | undefined
  readonly file: File = { topics: {}, users: {}, subjects: {}, connectors: {} }
  state: State = {}
  /** All are two hours old. */
  readonly records: Record<string, number> = {}
  #topics: Facts['topics'] = {}

  constructor(cluster: SimulatedCluster, random: Prng, services: Services | undefined) {
    this.services = services
    this.cluster = cluster
    this.random = random
  }

  prepare(file = this.file, flags = this.random.pick(['', '', '--allow-loss', '--allow-delete', ALL_FLAGS])): Attempt {
    const expected = expect(file, this.state, this.records)
    const lacksFlag =
      (expected.needsConsent && !flags.includes('loss')) || (expected.deletes && !flags.includes('delete'))
    const text = render(file, (ways) => this.random.pick(ways))
    return { flags, text, isComplete: file.isComplete, expected, mustRefuse: expected.isWrong || lacksFlag }
  }

  async run(
    { flags, text, isComplete }: Pick<Attempt, 'flags' | 'text' | 'isComplete'>,
    terminal?: Terminal
  ): Promise<Run> {
    const mode = isComplete ? '--complete' : ''
    const run = await odradek(this.cluster, `apply - ${mode} ${flags} ${this.services?.flags ?? ''}`, text, terminal)
    this.cluster.sim.node('client').world.logger.log('INFO', 'scenario', `apply ${flags}: ${run.code}\n${run.text}`)
    assert.doesNotMatch(run.text, /sesame/, 'a password is shown')
    return run
  }

  /** `--dry-run` and `--check` agree with the model. */
  async preview(flag: string): Promise<void> {
    const attempt = this.prepare(this.file, flag)
    const { isWrong, state } = attempt.expected

    const run = await this.run(attempt)
    assert.equal(run.code, isWrong ? 1 : flag === '--check' && differs(this.state, state) ? 2 : 0, run.text)
  }

  /** An export has all that exists, and gives an empty plan. */
  async checkExport(): Promise<void> {
    const exported = await odradek(this.cluster, `export ${this.services?.flags ?? ''}`)
    assert.equal(exported.code, 0, exported.text)
    assert.doesNotMatch(exported.text, /sesame/, 'a password is exported')

    for (const fact of Object.keys(this.state).filter((each) => !/^(brokers|last) /.test(each))) {
      const name = fact.split(' ')[fact.startsWith('acl ') ? 2 : 1]
      assert.match(exported.text, new RegExp(`^(  name: ${name}$|Left out: the subject ${name},)`, 'm'))
    }

    const run = await watch(this.cluster, () => this.run({ flags: '--check', text: exported.out }))
    assert.deepEqual([run.code, run.writes], [0, []], run.text)
  }

  /** Without a fault, a run succeeds unless the model has a reason against it. */
  async apply(attempt = this.prepare()): Promise<void> {
    const run = await this.run(attempt)
    assert.equal(run.code, attempt.mustRefuse ? 1 : 0, run.text)
    tally[attempt.mustRefuse ? 'refusedRightly' : 'applied']++

    await this.settle(attempt.mustRefuse ? this.state : attempt.expected.state)
    if (attempt.mustRefuse) return

    const second = await watch(this.cluster, () => this.run({ ...attempt, flags: '' }))
    const writes = second.writes.filter((api) => api !== 'AlterUserScramCredentials')
    assert.deepEqual([second.code, writes], [0, []], `a second run has changed something: ${second.text}`)
    assert.doesNotMatch(second.out, /^[-+~] /m)
  }

  /** After runs that something has disturbed: a success is still one, and a failure has only done declared things. */
  async judge(runs: readonly (readonly [Attempt, Run])[], { isRefusalCertain = true } = {}): Promise<void> {
    await this.cluster.until(async () => (await this.cluster.admin.listPartitionReassignments()).size === 0)
    const found = await this.#readUnthrottled()

    for (const [{ mustRefuse }, { code, text }] of runs) {
      if (mustRefuse && isRefusalCertain) assert.equal(code, 1, text)
      tally[code === 0 ? 'appliedInFault' : mustRefuse ? 'refusedRightly' : 'failedInFault']++
    }

    const allowed = runs
      .filter(([{ mustRefuse }]) => !mustRefuse || !isRefusalCertain)
      .map(([{ expected }]) => expected.state)
    const succeeded = runs.filter(([, { code }]) => code === 0).map(([{ expected }]) => expected.state)
    for (const fact of Object.keys(Object.assign({}, found, this.state, ...allowed))) {
      const values = [this.state, ...allowed].map((state) => state[fact])

      // Before a move, a minimum ISR that is to be reset is lowered to its default.
      if (fact.endsWith(MIN_ISR) && values.some((value) => value === undefined)) values.push('1')

      // A paused connector is stopped while it gets new settings.
      if (fact.endsWith(' state') && values.includes('paused')) values.push('stopped')

      // An interrupted move leaves some partitions with their old replicas.
      const parts = fact.endsWith(' replicas') ? (found[fact]?.split(',') ?? [undefined]) : [found[fact]]
      const known = values.flatMap((value) => (fact.endsWith(' replicas') ? value?.split(',') : value))
      assert.ok(
        parts.every((part) => known.includes(part)),
        `${fact} is ${found[fact]}, and none of ${values}`
      )

      const isAgreed = allowed.every((state) => state[fact] === allowed[0][fact])
      if (succeeded.length > 0 && isAgreed) assert.equal(found[fact], succeeded[0][fact], `${fact} after a success`)
    }

    // A new leader may still have records that had expired at the old one.
    for (const name of Object.keys(this.records).filter((each) => this.records[each] === 0 && hasTopic(found, each))) {
      this.records[name] = await countRecords(this.cluster, name)
    }
    await this.settle(found)
  }

  /** The cluster is in this state, no topic was created again, and it has all records that the state keeps. */
  async settle(state: State): Promise<void> {
    await this.cluster.sleep(100)
    const { facts, state: found } = await this.#read()
    assert.deepEqual(found, state)

    for (const [name, { id }] of Object.entries(facts.topics)) assert.equal(id, this.#topics[name]?.id ?? id, name)
    this.#topics = facts.topics
    this.state = state

    for (const name of Object.keys(this.records).filter((each) => this.records[each] > 0)) {
      const expires = hasTopic(state, name) && retentionMs(state, name) < 2 * HOUR_MS
      if (expires) await this.cluster.until(async () => (await countRecords(this.cluster, name)) === 0)

      if (expires || !hasTopic(state, name)) this.records[name] = 0
      else assert.equal(await countRecords(this.cluster, name), this.records[name], `the records of ${name}`)
    }
  }

  /** The controller ends the throttle of a run that was killed, within two of its checks. */
  async #readUnthrottled(): Promise<State> {
    await this.cluster.sleep(100)
    for (let waitedMs = 0; waitedMs < 90_000; waitedMs += 10_000) {
      const { state } = await this.#read()
      if (findFacts(state, /throttled/).length === 0) return state
      await this.cluster.sleep(10_000)
    }
    assert.fail('a throttle is left')
  }

  async #read(): Promise<{ facts: Facts; state: State }> {
    const facts = await readFacts(this.cluster)
    const state = { ...toState(facts), ...readPasswords(this.cluster), ...(await this.services?.read()) }

    const [{ entries }] = (await this.cluster.admin.describeConfigs([{ type: 'BROKER', name: '' }])).values()
    for (const { name, value } of entries.values()) {
      if (name.startsWith('log.')) state[`brokers ${name}`] = String(value)
    }
    state['brokers log.retention.hours'] = this.state['brokers log.retention.hours']
    return { facts, state }
  }
}

export const ALL_FLAGS = '--allow-loss --allow-delete'
