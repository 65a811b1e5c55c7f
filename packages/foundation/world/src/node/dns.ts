// DNS lookups through the system resolver. Nothing is cached, because a node may restart with a different address.
import type { LookupAddress } from 'node:dns'
import { lookup, lookupService } from 'node:dns/promises'
import { isIPv6, type LookupFunction } from 'node:net'
import { isIpAddress, isLoopback } from '@odradek/base'
import type { Machine } from '../ports.ts'

const PASSED_NAMES_MAX = 1000

/** Finds the addresses for the connections of one network. */
export class Resolver {
  /**
   * In-flight lookups by host. Lookups share two threads, and retries for a stopped container's name, which time out,
   * must not occupy both.
   */
  readonly #running = new Map<string, Promise<LookupAddress[]>>()
  readonly #passes = new Map<string, number>()

  /** Node tries the addresses in turn until one accepts the connection. */
  readonly lookup: LookupFunction = (host, options, done) => {
    const running = this.#running.getOrInsertComputed(host, () =>
      lookup(host, { ...options, all: true }).finally(() => this.#running.delete(host))
    )
    running.then(
      (found) => {
        const first = (this.#passes.get(host) ?? 0) % found.length
        if (options.all) done(null, [...found.slice(first), ...found.slice(0, first)])
        else done(null, found[first].address, found[first].family)
      },
      (error) => done(error, [])
    )
  }

  /**
   * Returns a callback to invoke if a connection to `host` received no data. Later connections then start with the next
   * address, because a frozen process still accepts connections. Concurrent failures advance by only one address.
   */
  watch(host: string): () => void {
    const passes = this.#passes.get(host) ?? 0
    return () => {
      if (isIpAddress(host) || isLoopback(host) || (this.#passes.get(host) ?? 0) !== passes) return
      if (this.#passes.size >= PASSED_NAMES_MAX) this.#passes.clear()
      this.#passes.set(host, passes + 1)
    }
  }
}

export async function describeMachine(): Promise<Machine> {
  const name = process.getBuiltinModule('node:os').hostname()
  const own = interfaceAddresses()
  const named = (await addresses(name).catch(() => [])).find((address) => !isLoopback(address) && isRoutable(address))
  const found = named && (await reverseLookup(named))
  return { name, addresses: own, canonicalName: found && (isIpAddress(found) ? name : found) }
}

/** The addresses that other machines can dial, IPv4 first. */
export function interfaceAddresses(): string[] {
  try {
    return Object.values(process.getBuiltinModule('node:os').networkInterfaces())
      .flatMap((found) => found ?? [])
      .filter(({ internal, address }) => !internal && isRoutable(address))
      .sort((a, b) => a.family.localeCompare(b.family))
      .map(({ address }) => address)
  } catch {
    // A sandbox such as systemd's may deny the socket that is used to list interfaces.
    return []
  }
}

const isRoutable = (address: string): boolean => !/^(fe80:|169\.254\.)/i.test(address)

export async function canonicalNames(host: string): Promise<readonly string[]> {
  const addresses = await lookup(host, { all: true })
  const names = await Promise.all(addresses.map(async ({ address }) => await reverseLookup(address)))
  return [...new Set(names)]
}

async function reverseLookup(address: string): Promise<string> {
  try {
    return (await lookupService(address, 0)).hostname
  } catch {
    return address
  }
}

export async function addresses(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { all: true })
  return found.map(({ address }) => (isIPv6(address) && !address.includes('%') ? shortest(address) : address))
}

/** Converts an IPv6 address to its shortest form. */
const shortest = (address: string): string => new URL(`http://[${address}]`).hostname.slice(1, -1)
