// Planted bugs in the commits of Connect's tasks, in its herder, and in the settings of the registries' converters.
import type { Mutant } from './mutant.ts'

type Planted = readonly [name: string, file: string, find: string, replace: string, test?: string]

const once = 'worker/exactly-once-task'
const sink = 'worker/sink-task'
const source = 'worker/source-task'

const bugs: readonly Planted[] = [
  ['half a batch is committed', once, 'this.#requests.then(work)', 'this.#requests.then(work, work)'],
  ['a stop fails the task', once, 'if (error !== this.#abort.signal.reason) this.#failure', 'this.#failure'],
  ['an abort forgets its offsets', once, 'this.#offsets = skipped', ''],
  ['a source writes to its offsets topic', once, 'if (topic === offsetsTopic)', 'if (topic === undefined)'],
  [
    'a temporary error keeps the open transaction',
    once,
    'await this.#settle()\n        this.#listeners',
    'this.#listeners'
  ],
  ['committed offsets are not copied', once, 'if (entries.length > 0) this.#duties.copy(', 'void ('],
  ['a closed sink is flushed', sink, 'has dropped.\n    this.#delivered.clear()', 'has dropped.'],
  ['a failed task does not flush', sink, 'await this.#flush().catch(noteFailure)', 'if (!failure) await this.#flush()'],
  ['a copy gets the dead letter of another record', sink, 'given.offset === offset &&', ''],
  ['a denied record is skipped', source, 'AUTHORIZATION|', ''],
  ['an expired record is skipped', source, 'error.retriable || ', ''],
  ['a cancelled task stores offsets', source, ' || this.#isCancelled) return', ') return'],
  ['offsets are dropped after a failed write', source, 'this.#offsets = new Map([...taken, ...this.#offsets])', ''],
  ['an offset advances with its object', 'worker/source-records', 'offset: shallowCopy(offset)', 'offset', source],
  [
    'offsets behind a transaction are missed',
    'offsets/log-backing',
    'awaitsTransactions: true',
    '',
    'distributed/source-offsets'
  ]
]

export const connectCommitMutants: readonly Mutant[] = bugs.map(([name, file, find, replace, test = file]) => ({
  name: `Connect's commits: ${name}`,
  breaks: '–',
  file: `packages/connect/src/${file}.ts`,
  edits: [[find, replace]],
  tests: [`packages/connect/test/${test}.test.ts`]
}))

export const converterSettingMutants: readonly Mutant[] = [
  ['the password stays in the address', 'urls.map(({ origin, pathname }) => origin + pathname)', 'urls.map(String)'],
  ['a password ends at its colon', "password.join(':')", 'password[0]'],
  ['the token is not sent', 'auth: bearer ? { bearer } : username', 'auth: username'],
  ['keys take the strategy of values', "isKey ? 'key' : 'value'}.subject", "'value'}.subject"],
  ['Apicurio registers by default', "auto-register': toggle(false", "auto-register': toggle(true"]
].map(([name, find, replace]) => ({
  name: `Converters' settings: ${name}`,
  breaks: '–',
  file: 'packages/connectors/src/converters/settings.ts',
  edits: [[find, replace]],
  tests: ['packages/connectors/test/converters/converters.test.ts']
}))

export const herderMutants: readonly Mutant[] = [
  ['a revoked task runs on', '    await this.#work.stop(assignment.revoked.values())\n', ''],
  [
    'tasks run on without a coordinator',
    'await this.#work.stop(this.#work.units.values())\n      this.#group.forget()',
    'this.#group.forget()'
  ],
  [
    'a task runs on with its old configs',
    '(task === CONNECTOR ? connectors : tasks).has(connector)',
    'task === CONNECTOR && connectors.has(connector)'
  ],
  [
    'an assignment for older configs is started',
    'this.#seen.offset !== configOffset',
    'this.#seen.offset < configOffset'
  ],
  ['a former leader keeps its producer', 'return this.#configs.resign()', 'return'],
  [
    'a follower writes configs',
    'if (!this.#group.isLeader) throw new ElsewhereError(message',
    'if (false) throw new ElsewhereError(message'
  ],
  ['the offsets of a paused connector change', "this.#configs.view.targetState(name) !== 'STOPPED' || ", ''],
  ['offsets change without fencing', "if (type === 'source') await this.#fencing.fence(name)", 'void type']
].map(([name, find, replace]) => ({
  name: `Connect's herder: ${name}`,
  breaks: '–',
  file: 'packages/connect/src/distributed/herder.ts',
  edits: [[find, replace]],
  tests: ['packages/connect/test/distributed/fencing.test.ts']
}))
