// The commands of zookeeper-shell, with the output and the exit codes of ZooKeeper's own.
import { type AclEntry, CreateFlag, type Stat, ZkError, type ZooKeeperClient, ZooKeeperError } from '../client.ts'
import { pathProblem } from './path-problem.ts'

export interface ShellOutput {
  out(text: string): void
  err(text: string): void
}

interface Call extends ShellOutput {
  readonly client: ZooKeeperClient
  /** The positional arguments. */
  readonly words: readonly string[]
  has(option: string): boolean
  given(option: string): string | undefined
}

export interface ShellCommand {
  /** The text after the name in the list of commands. */
  readonly usage: string
  /** The letters of the options; those with a value have a colon. */
  readonly options?: string
  /** The number of required words. */
  readonly least: number
  /**
   * The option that older shells took as a second argument, as in `delete /a 3`. Apache's 3.8 shell deletes the znode
   * even if that version does not match.
   */
  readonly oldSecondWord?: 'version' | 'watch'
  run(call: Call): Promise<void>
}

/** An error with the text of the shell. */
export class ShellError extends Error {
  readonly exitCode: number
  constructor(message: string, exitCode = 1) {
    super(message)
    this.exitCode = exitCode
  }
}

const refusals: Readonly<Record<number, string>> = {
  [ZkError.noNode]: 'Node does not exist: ',
  [ZkError.noChildrenForEphemerals]: 'Ephemerals cannot have children: ',
  [ZkError.nodeExists]: 'Node already exists: ',
  [ZkError.notEmpty]: 'Node not empty: ',
  [ZkError.invalidAcl]: 'Acl is not valid : ',
  [ZkError.noAuth]: 'Insufficient permission : ',
  [ZkError.badArguments]: 'Arguments are not valid : ',
  [ZkError.badVersion]: 'version No is not valid : '
}

const otherRefusals: Readonly<Record<number, string>> = {
  [ZkError.connectionLoss]: 'ConnectionLoss',
  [ZkError.unimplemented]: 'Unimplemented',
  [ZkError.authFailed]: 'AuthFailed',
  [ZkError.sessionExpired]: 'Session expired',
  [ZkError.noWatcher]: 'No such watcher',
  [ZkError.marshallingError]: 'MarshallingError'
}

export function refusalText({ errorCode, path }: ZooKeeperError): string {
  const known = refusals[errorCode]
  if (known !== undefined) return known + path
  return `KeeperErrorCode = ${otherRefusals[errorCode] ?? errorCode}${path === '' ? '' : ` for ${path}`}`
}

/** Runs `words`, which begins with the name of `command`. */
export async function runCommand(
  command: ShellCommand,
  words: readonly string[],
  client: ZooKeeperClient,
  output: ShellOutput
): Promise<void> {
  const { options = '', least, usage, oldSecondWord } = command
  const { given, rest } = parseOptions(options, words.slice(1))
  if (rest.length < least) throw new ShellError(`${words[0]} ${usage}`)
  if (oldSecondWord !== undefined && rest.length > 1) {
    const today = words[0] === 'ls' ? '[-w] path' : usage
    output.err(
      `'${words[0]} path [${oldSecondWord}]' has been deprecated. Please use '${words[0]} ${today}' instead.\n`
    )
    given.set(oldSecondWord[0], rest[1])
  }
  // The name of a sequential znode may be its number alone.
  const path = words[0] === 'create' && given.has('s') ? rest[0].replace(/\/$/, '/0') : rest[0]
  const problem = least > 0 && words[0] !== 'addauth' ? pathProblem(path) : undefined
  if (problem !== undefined) throw new ShellError(problem)
  try {
    const { out, err } = output
    await command.run({
      out,
      err,
      client,
      words: rest,
      has: (option) => given.has(option),
      given: (option) => given.get(option)
    })
  } catch (error) {
    throw error instanceof ZooKeeperError ? new ShellError(refusalText(error)) : error
  }
}

function parseOptions(options: string, words: readonly string[]): { given: Map<string, string>; rest: string[] } {
  const given = new Map<string, string>()
  const rest: string[] = []
  const waiting = [...words]
  for (let word = waiting.shift(); word !== undefined; word = waiting.shift()) {
    // A negative number is an argument, not an option.
    if (!/^-\D/.test(word)) {
      rest.push(word)
      continue
    }
    for (const letter of word.slice(1)) {
      const at = options.indexOf(letter)
      if (at < 0 || letter === ':')
        throw new ShellError(`org.apache.commons.cli.UnrecognizedOptionException: Unrecognized option: ${word}`)
      const hasValue = options[at + 1] === ':'
      const value = hasValue ? waiting.shift() : ''
      if (value === undefined)
        throw new ShellError(`org.apache.commons.cli.MissingArgumentException: Missing argument for option: ${letter}`)
      given.set(letter, value)
    }
  }
  return { given, rest }
}

// ---- values

/** As Java prints a date: `Tue Dec 22 09:52:07 UTC 2026`. */
function dateText(ms: number): string {
  const style = { weekday: 'short', month: 'short', day: '2-digit', year: 'numeric', timeZoneName: 'short' } as const
  const time = { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' } as const
  const parts = new Intl.DateTimeFormat('en-US', { ...style, ...time }).formatToParts(ms)
  const part = (type: string): string => parts.find((one) => one.type === type)?.value ?? ''
  const clock = ['hour', 'minute', 'second'].map(part).join(':')
  return [part('weekday'), part('month'), part('day'), clock, part('timeZoneName'), part('year')].join(' ')
}

const hex = (value: number | bigint): string => `0x${value.toString(16)}`

function statText(stat: Stat): string {
  const rows = [
    ['cZxid', hex(stat.createdZxid)],
    ['ctime', dateText(stat.createdMs)],
    ['mZxid', hex(stat.modifiedZxid)],
    ['mtime', dateText(stat.modifiedMs)],
    ['pZxid', hex(stat.childrenZxid)],
    ['cversion', stat.childrenVersion],
    ['dataVersion', stat.version],
    ['aclVersion', stat.aclVersion],
    ['ephemeralOwner', hex(BigInt.asUintN(64, stat.exactOwner))],
    ['dataLength', stat.dataLength],
    ['numChildren', stat.childCount]
  ]
  return rows.map(([name, value]) => `${name} = ${value}\n`).join('')
}

const letters: readonly (readonly [string, number])[] = [
  ['c', 4],
  ['d', 8],
  ['r', 1],
  ['w', 2],
  ['a', 16]
]

function aclText(acl: readonly AclEntry[]): string {
  const permissionsText = (permissions: number): string =>
    letters.map(([letter, bit]) => ((permissions & bit) !== 0 ? letter : '')).join('')
  return acl.map(({ scheme, id, permissions }) => `'${scheme},'${id}\n: ${permissionsText(permissions)}\n`).join('')
}

function parseAcl(text: string, err: (text: string) => void): AclEntry[] {
  return text.split(',').flatMap((entry) => {
    const [, scheme, id, given] = /^([^:]*):(.*):([^:]*)$/s.exec(entry) ?? []
    if (scheme === undefined) {
      err(`${entry} does not have the form scheme:id:perm\n`)
      return []
    }
    let permissions = 0
    for (const letter of given) {
      const bit = letters.find(([known]) => known === letter)?.[1]
      if (bit === undefined) err(`Unknown perm type: ${letter}\n`)
      permissions |= bit ?? 0
    }
    return [{ scheme, id, permissions }]
  })
}

function parseVersion({ given }: Call): number {
  const text = given('v') ?? '-1'
  if (!/^-?\d+$/.test(text)) throw new ShellError(`For input string: "${text}"`)
  return Number(text)
}

/**
 * The znode and all below it in the order of ZooKeeper's shell: all children of a znode, then the descendants of each.
 */
async function subtree(client: ZooKeeperClient, top: string): Promise<string[]> {
  const paths = [top]
  const visit = async (path: string): Promise<void> => {
    const below = (await client.getChildren(path)).children.map((name) =>
      path === '/' ? `/${name}` : `${path}/${name}`
    )
    for (const child of below) paths.push(child)
    for (const child of below) await visit(child)
  }
  await visit(top)
  return paths
}

async function create({ client, words: [path, data, acl], has, given, err }: Call): Promise<void> {
  const isEphemeral = has('e')
  const isSequential = has('s')
  const isContainer = has('c')
  const ttl = given('t')
  if (isContainer && (isEphemeral || isSequential))
    throw new ShellError('-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.')
  if (ttl !== undefined && !/^-?\d+$/.test(ttl)) throw new ShellError('-t argument must be a long value')
  if (ttl !== undefined && isEphemeral) throw new ShellError('TTLs cannot be used with Ephemeral znodes')
  if (ttl !== undefined && isContainer) throw new ShellError('TTLs cannot be used with Container znodes')
  const plain = isContainer
    ? CreateFlag.container
    : (isEphemeral ? CreateFlag.ephemeral : 0) + (isSequential ? CreateFlag.persistentSequential : 0)
  const flags = ttl === undefined ? plain : isSequential ? CreateFlag.ttlSequential : CreateFlag.ttl
  const created = await client.create(path, data === undefined ? null : Buffer.from(data), {
    flags,
    acl: acl === undefined ? undefined : parseAcl(acl, err),
    ttlMs: ttl === undefined ? undefined : Number(ttl)
  })
  err(`Created ${created}\n`)
}

async function list({ client, words: [path], has, out }: Call): Promise<void> {
  if (has('R')) {
    for (const below of await subtree(client, path)) out(`${below}\n`)
    return
  }
  const { children, stat } = await client.getChildren(path, { watch: has('w') })
  out(`[${children.join(', ')}]\n${has('s') ? statText(stat) : ''}`)
}

async function show({ client, words: [path], has, out }: Call): Promise<void> {
  const { data, stat } = await client.getData(path, { watch: has('w') })
  out(`${data === null ? 'null' : data.toString()}\n${has('s') ? statText(stat) : ''}`)
}

/** Commands that send requests to the service. shell.ts has the others. */
export const shellCommands: Readonly<Record<string, ShellCommand>> = {
  addWatch: {
    usage:
      '[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE',
    options: 'm:',
    least: 1,
    async run({ client, words: [path], given }) {
      const mode = given('m')?.toUpperCase() ?? 'PERSISTENT_RECURSIVE'
      if (!/^PERSISTENT(_RECURSIVE)?$/.test(mode)) throw new ShellError(`addWatch ${this.usage}`)
      await client.addWatch(path, { isRecursive: mode !== 'PERSISTENT' })
    }
  },
  addauth: {
    usage: 'scheme auth',
    least: 1,
    run: ({ client, words: [scheme, credentials = ''] }) => client.addAuth(scheme, credentials)
  },
  config: {
    usage: '[-w] [-s]',
    options: 'ws',
    least: 0,
    run: (call) => show({ ...call, words: ['/zookeeper/config'] })
  },
  create: { usage: '[-s] [-e] [-c] [-t ttl] path [data] [acl]', options: 'sect:', least: 1, run: create },
  delete: {
    usage: '[-v version] path',
    options: 'v:',
    least: 1,
    oldSecondWord: 'version',
    run: (call) => call.client.delete(call.words[0], parseVersion(call))
  },
  deleteall: {
    usage: 'path [-b batch size]',
    options: 'b:',
    least: 1,
    async run({ client, words: [path] }) {
      for (const below of (await subtree(client, path)).reverse()) await client.delete(below)
    }
  },
  get: { usage: '[-s] [-w] path', options: 'sw', least: 1, oldSecondWord: 'watch', run: show },
  getAcl: {
    usage: '[-s] path',
    options: 's',
    least: 1,
    async run({ client, words: [path], has, out }) {
      const { acl, stat } = await client.getAcl(path)
      out(aclText(acl) + (has('s') ? statText(stat) : ''))
    }
  },
  getAllChildrenNumber: {
    usage: 'path',
    least: 1,
    run: async ({ client, words: [path], out }) => out(`${await client.countDescendants(path)}\n`)
  },
  getEphemerals: {
    usage: 'path',
    least: 0,
    run: async ({ client, words: [path], out }) => out(`[${(await client.getEphemerals(path)).join(', ')}]\n`)
  },
  ls: { usage: '[-s] [-w] [-R] path', options: 'swR', least: 1, oldSecondWord: 'watch', run: list },
  removewatches: {
    usage: 'path [-c|-d|-a]',
    options: 'cda',
    least: 1,
    run: ({ client, words: [path], has }) => client.removeWatches(path, has('c') ? 1 : has('d') ? 2 : 3)
  },
  set: {
    usage: '[-s] [-v version] path data',
    options: 'sv:',
    least: 2,
    async run(call) {
      const stat = await call.client.setData(call.words[0], Buffer.from(call.words[1]), parseVersion(call))
      if (call.has('s')) call.out(statText(stat))
    }
  },
  setAcl: {
    usage: '[-s] [-v version] [-R] path acl',
    options: 'sv:R',
    least: 2,
    async run(call) {
      const { client, has, out, err } = call
      const [path, text] = call.words
      const acl = parseAcl(text, err)
      const paths = has('R') ? await subtree(client, path) : [path]
      for (const one of paths) {
        const stat = await client.setAcl(one, acl, parseVersion(call))
        if (has('s') && !has('R')) out(statText(stat))
      }
    }
  },
  stat: {
    usage: '[-w] path',
    options: 'w',
    least: 1,
    oldSecondWord: 'watch',
    async run({ client, words: [path], has, out }) {
      const stat = await client.exists(path, { watch: has('w') })
      if (stat === undefined) throw new ZooKeeperError(ZkError.noNode, path)
      out(statText(stat))
    }
  },
  sync: {
    usage: 'path',
    least: 1,
    async run({ client, words: [path], out }) {
      await client.sync(path)
      out('Sync is OK\n')
    }
  },
  whoami: {
    usage: '',
    least: 0,
    async run({ client, out }) {
      const identities = await client.whoAmI()
      out(`Auth scheme: User\n${identities.map(({ scheme, id }) => `${scheme}: ${id}\n`).join('')}`)
    }
  }
}
