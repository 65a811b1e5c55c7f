// A machine of a TestNetwork, with its own name, interfaces and /etc/hosts.

import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { HostProcess } from './host-process.ts'
import { configure, enter, type Namespace } from './namespace.ts'

/** A MAC address that no host has. */
const NOBODY = '02:00:00:00:00:99'
const HOSTS_FILE_BYTES = 8192
const OWN_FILES = 'for f in hosts resolv.conf; do mount --bind "$0/$f" /etc/$f || exit; done; RESOLV_MULTI=on exec "$@"'

export const missingForDelay = (): string | false =>
  spawnSync('sh', ['-c', 'type vde_switch && type wirefilter']).status !== 0 &&
  'a delay needs vde_switch and wirefilter'

interface Parts {
  readonly name: string
  readonly address: string
  readonly folder: string
  readonly namespace: Namespace
  /** The bridge's namespace, and the name of this host's veth interface in it. */
  readonly bridge: Namespace
  readonly cable: string
}

export class TestHost {
  readonly name: string
  readonly address: string
  /** Has the files `hosts` and `resolv.conf`. */
  readonly folder: string
  readonly #parts: Parts

  constructor(parts: Parts) {
    const { name, address, folder, namespace, bridge, cable } = parts
    this.name = name
    this.address = address
    this.folder = folder
    this.#parts = parts
    mkdirSync(folder)
    writeFileSync(join(folder, 'hosts'), '')
    // Nothing listens there, so an unknown name fails at once.
    writeFileSync(join(folder, 'resolv.conf'), 'nameserver 127.0.0.1\n')
    configure(
      bridge,
      `ip link add ${cable} type veth peer name eth0 netns ${namespace.pid}`,
      `ip link set ${cable} master bridge0 up`
    )
    const subnet = address.includes(':') ? `${address}/64 nodad` : `${address}/24`
    configure(namespace, `hostname ${name}`, `ip address add ${subnet} dev eth0`, 'ip link set eth0 up')
  }

  /** The command line that runs `command` on this host, keeping the pid of the started process. */
  command(command: readonly string[]): string[] {
    return [...enter(this.#parts.namespace), 'unshare', '--mount', 'sh', '-c', OWN_FILES, this.folder, ...command]
  }

  start(...command: string[]): HostProcess {
    return new HostProcess(this.command(command))
  }

  /** The file is mounted and may be read at any time, so it is overwritten in place at a fixed size. */
  setHostsFile(lines: readonly string[]): void {
    const text = ['127.0.0.1 localhost', '::1 localhost', ...lines, `${this.address} ${this.name}`].join('\n')
    writeFileSync(join(this.folder, 'hosts'), text.padEnd(HOSTS_FILE_BYTES, '\n'), { flag: 'r+' })
  }

  /** An unplugged cable transfers nothing, and neither side is notified. */
  setCable(isIn: boolean): void {
    configure(this.#parts.bridge, `ip link set ${this.#parts.cable} ${isIn ? 'up' : 'down'}`)
  }

  /** Packets from this host to the address are lost without an error; those from there arrive. */
  lose(address: string, isLost = true): void {
    const change = isLost ? `replace ${address} lladdr ${NOBODY} nud permanent` : `del ${address}`
    configure(this.#parts.namespace, `ip neigh ${change} dev eth0`)
  }

  /** Permanently delays all packets to and from this host. Uses VDE's wirefilter, because some kernels lack netem. */
  delay(ms: number): void {
    const { bridge, cable } = this.#parts
    const [near, far, own] = ['near', 'far', 'bridge'].map((part) => `${cable}-${part}`)
    const hub = join(this.folder, 'hub')
    configure(
      bridge,
      `ip link add ${own} up type bridge mcast_snooping 0; ip link set ${cable} master ${own}`,
      `ip tuntap add ${near} mode tap; ip link set ${near} master ${own} up`,
      `ip tuntap add ${far} mode tap; ip link set ${far} master bridge0 up`,
      'exec </dev/null >/dev/null 2>&1',
      `vde_switch --daemon --hub --tap ${near} --sock '${hub}'`,
      `sleep infinity | wirefilter -v '${hub}:tap://${far}' -d ${ms} &`
    )
  }

  /** The host vanishes: its programs are killed, and its peers' connections stay open. */
  async close(): Promise<void> {
    this.setCable(false)
    await this.#parts.namespace.close()
  }
}
