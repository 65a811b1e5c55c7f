// Types the lines of a guide on the hosts that their prompts name, and compares the output with the guide's.
import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@odradek/testkit'
import type { HostProcess, TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { repositoryRoot } from '../../support/toolchains.ts'

const ODRADEK = `"${process.execPath}" "${join(repositoryRoot, 'packages/programs/odradek/bin/odradek.mjs')}"`
const WAIT_MS = 180_000

interface GuideLine {
  readonly hostName: string
  readonly line: string
  readonly shown: RegExp
}

/** Runs a line as it is typed in the host's folder. */
export const shell = (host: TestHost, line: string): HostProcess =>
  host.start('sh', '-c', `cd "${host.folder}" && ${line.replace('odradek ', `exec ${ODRADEK} `)} 2>&1`)

export async function serve(host: TestHost, line: string): Promise<HostProcess> {
  const node = shell(host, line)
  await node.printed(/Odradek serves/, WAIT_MS)
  return node
}

export async function stop(node: HostProcess): Promise<void> {
  node.child.kill('SIGTERM')
  await node.ended
}

/** The lines of each `console` block between that heading and the next. */
export function readBlocks(guide: string, heading: string): GuideLine[][] {
  const text = readFileSync(join(repositoryRoot, `docs/operate/${guide}.md`), 'utf8')
  const section = text.split(/^#+ /m).find((one) => one.startsWith(`${heading}\n`))
  assert.ok(section, `${guide}.md has the section "${heading}"`)

  return Array.from(section.matchAll(/^```console\n(.*?^)```/gms), ([, block]) =>
    Array.from(block.matchAll(/^([\w-]+)\$ (.*)\n([^$]*)^/gm), ([, hostName, line, shown]) => ({
      hostName,
      line,
      shown: new RegExp(shown.trim().replaceAll('…', '.*'), 's')
    }))
  )
}

export class Reader {
  readonly #network: TestNetwork
  readonly #hosts = new Map<string, TestHost>()
  readonly #nodes = new Map<string, HostProcess>()

  constructor(network: TestNetwork) {
    this.#network = network
  }

  host(name: string): TestHost {
    return this.#hosts.get(name) ?? assert.fail(`the guide has not used ${name}`)
  }

  node(hostName: string): HostProcess {
    return this.#nodes.get(hostName) ?? assert.fail(`the guide has started no node on ${hostName}`)
  }

  /** The machines vanish at once, without closing a connection. */
  async lose(...hostNames: string[]): Promise<void> {
    await Promise.all(hostNames.map((name) => this.#network.remove(this.host(name))))
  }

  async follow(lines: readonly GuideLine[]): Promise<void> {
    assert.ok(lines.length > 0)

    for (const { hostName, line, shown } of lines) {
      if (!this.#hosts.has(hostName)) this.#hosts.set(hostName, await this.#network.addHost(hostName))
      // All hosts share the network's folder, as they would a mount.
      await this.#type({ hostName, line: line.replaceAll('/mnt/', `${this.#network.folder}/`), shown })
    }
  }

  async #type({ hostName, line, shown }: GuideLine): Promise<void> {
    const host = this.host(hostName)
    const [, source, folder] = /^scp -r ([\w-]+):(\S+) \.$/.exec(line) ?? []

    if (source !== undefined) {
      cpSync(join(this.host(source).folder, folder), join(host.folder, folder), { recursive: true })
    } else if (line.startsWith('odradek start')) {
      this.#nodes.set(hostName, await serve(host, line))
      assert.match(this.node(hostName).output, shown)
    } else if (/^odradek (doctor|node ls)/.test(line)) {
      // A reader repeats a command that only looks. Every other one must succeed at once.
      await eventually(async () => {
        // The doctor's exit code is 2 when it shows a problem.
        const output = await shell(host, line).result().catch(String)
        assert.match(output, shown)
      }, WAIT_MS)
    } else {
      assert.match(await shell(host, line).result(), shown)
    }
  }
}
