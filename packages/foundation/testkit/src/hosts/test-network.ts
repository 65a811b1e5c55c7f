// Hosts on an isolated bridge. The test process stays outside, and runs its clients on one of the hosts.
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configure, createNamespace, type Namespace } from './namespace.ts'
import { TestHost } from './test-host.ts'

export class TestNetwork implements AsyncDisposable {
  /** Is removed with the network. */
  readonly folder = mkdtempSync(join(tmpdir(), 'odradek-hosts-'))
  readonly #bridge: Namespace
  readonly #prefix: string
  readonly #hosts = new Set<TestHost>()
  readonly #names = new Map<string, readonly string[]>()
  #addressCount = 0

  private constructor(bridge: Namespace, prefix: string) {
    this.#bridge = bridge
    this.#prefix = prefix
    // Containers run as another user.
    chmodSync(this.folder, 0o755)
    configure(bridge, 'ip link add bridge0 up type bridge mcast_snooping 0')
  }

  /** Apart from their loopback interface, the hosts have addresses of one family. */
  static async create({ family = 4 }: { readonly family?: 4 | 6 } = {}): Promise<TestNetwork> {
    return new TestNetwork(await createNamespace(), family === 4 ? '10.99.0.' : 'fd99::')
  }

  /** An address that no host has had. */
  newAddress(): string {
    return `${this.#prefix}${++this.#addressCount}`
  }

  /** Other hosts resolve `names` to the new host, even if an earlier host had those names. */
  async addHost(name: string, names: readonly string[] = [name]): Promise<TestHost> {
    const address = this.newAddress()
    const cable = `c${this.#addressCount}`
    const parts = { name, address, cable, bridge: this.#bridge, folder: join(this.folder, cable) }
    const host = new TestHost({ ...parts, namespace: await createNamespace() })
    this.#hosts.add(host)
    this.publish(Object.fromEntries(names.map((each) => [each, [address]])))
    return host
  }

  /** Sets the addresses of names, on all hosts. */
  publish(names: Readonly<Record<string, readonly string[]>>): void {
    for (const [name, addresses] of Object.entries(names)) this.#names.set(name, addresses)
    const lines = [...this.#names].flatMap(([name, addresses]) => addresses.map((address) => `${address} ${name}`))
    for (const host of this.#hosts) host.setHostsFile(lines)
  }

  /** Makes this process a host too. It must run in network, UTS and mount namespaces of its own. */
  join(name: string): void {
    const namespace = { pid: process.pid, close: async () => undefined }
    const parts = { name, namespace, cable: 'own', bridge: this.#bridge, folder: join(this.folder, 'own') }
    this.#hosts.add(new TestHost({ ...parts, address: this.newAddress() }))
    configure(
      namespace,
      'ip link set lo up',
      `for f in hosts resolv.conf; do mount --bind '${parts.folder}'/$f /etc/$f; done`
    )
    this.publish({})
  }

  async remove(host: TestHost): Promise<void> {
    if (this.#hosts.delete(host)) await host.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of this.#hosts) await this.remove(host)
    await this.#bridge.close()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
