// Programs of the goldens: each is a list of calls of Java's DSL, and is made here with ours.
import { number, type Serde, string } from '@odradek/client'
import { SessionWindowedCogroupedKStream } from '../src/dsl/cogrouped-stream.ts'
import { SessionWindowedKStream } from '../src/dsl/grouped-stream.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows, SessionWindows, SlidingWindows, TimeWindows, UnlimitedWindows } from '../src/dsl/windows.ts'
import { sessionWindowed, timeWindowed } from '../src/serdes/windowed.ts'
import { keyValueStore } from '../src/state/create-store.ts'
import type { Topology } from '../src/topology/topology.ts'
import { functions, processors } from './outline-functions.ts'

type Settings = Readonly<Record<string, string | number | boolean>>

export interface Step {
  readonly id: string
  readonly on?: string
  readonly call: string
  readonly args?: Readonly<Record<string, unknown>>
}

export interface Outline {
  readonly name: string
  readonly optimization: string
  readonly steps: readonly Step[]
}

type Method = (...args: readonly unknown[]) => unknown

export function serdeOf(name: string | number | boolean | undefined): Serde<unknown> | undefined {
  if (name === undefined) return undefined
  const [kind, sizeMs] = String(name).split(':')
  const serdes: Record<string, () => Serde<never>> = {
    string: () => string() as Serde<never>,
    long: () => number('long') as Serde<never>,
    timeWindowed: () => timeWindowed(string(), Number(sizeMs)) as Serde<unknown> as Serde<never>,
    sessionWindowed: () => sessionWindowed(string()) as Serde<unknown> as Serde<never>
  }
  return serdes[kind]() as Serde<unknown>
}

function given<T extends object>(options: T): Partial<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Partial<T>
}

function optionsOf(args: Readonly<Record<string, unknown>>): object[] {
  const found: object[] = []
  for (const [kind, settings] of Object.entries(args) as [string, Settings][]) {
    if (kind === 'named') found.push({ name: settings })
    else if (
      [
        'materialized',
        'consumed',
        'produced',
        'grouped',
        'joined',
        'streamJoined',
        'repartitioned',
        'tableJoined'
      ].includes(kind)
    ) {
      const { key, value, left, right, reset, type, ...rest } = settings
      const storeType = type === 'inMemory' ? 'memory' : undefined
      const serdes = { key: serdeOf(key), value: serdeOf(value ?? left), otherValue: serdeOf(right) }
      found.push({ ...rest, ...given({ offsetReset: reset, storeType, ...serdes }) })
    }
  }
  return found
}

function windowsOf({
  type,
  sizeMs,
  advanceMs,
  graceMs,
  gapMs,
  diffMs
}: Record<string, number> & { type?: never }): unknown {
  const makes: Record<string, () => unknown> = {
    tumbling: () => new TimeWindows(sizeMs, { graceMs: graceMs ?? 0 }),
    hopping: () => new TimeWindows(sizeMs, { graceMs: graceMs ?? 0, advanceMs }),
    sliding: () => new SlidingWindows(diffMs, { graceMs: graceMs ?? 0 }),
    session: () => new SessionWindows(gapMs, { graceMs: graceMs ?? 0 }),
    unlimited: () => new UnlimitedWindows()
  }
  return makes[type as unknown as string]()
}

function joinArguments(args: Readonly<Record<string, unknown>>, other: unknown): unknown[] {
  const joiner = functions[args.joiner as string]
  const options = optionsOf(args)
  if (args.window !== undefined) {
    const { diffMs, ...rest } = args.window as { diffMs: number }
    return [other, joiner, new JoinWindows(diffMs, { graceMs: 0, ...rest }), ...options]
  }
  const keyOf = args.keySelector ?? args.foreignKey
  return keyOf === undefined ? [other, joiner, ...options] : [other, functions[keyOf as string], joiner, ...options]
}

function aggregateArguments(args: Readonly<Record<string, string>>, receiver: unknown): unknown[] {
  const { initializer, aggregator, adder, subtractor } = args
  const isSession = receiver instanceof SessionWindowedKStream || receiver instanceof SessionWindowedCogroupedKStream
  const named = [initializer, aggregator, adder, subtractor, isSession ? 'mergeSessions' : undefined]
  return [...named.filter((name) => name !== undefined).map((name) => functions[name]), ...optionsOf(args)]
}

interface Branch {
  readonly predicate: string
  readonly as?: string
}

export function buildOutline({ optimization, steps }: Outline): Topology {
  const builder = new StreamsBuilder()
  const parts = new Map<string, unknown>([['builder', builder]])

  const split = (receiver: unknown, id: string, args: Readonly<Record<string, unknown>>): void => {
    const splitter = invoke(receiver, 'split', optionsOf(args))
    for (const { predicate, as } of args.branches as Branch[])
      invoke(splitter, 'branch', [functions[predicate], given({ name: as })])
    const rest = args.default === undefined ? [] : [given({ name: args.default || undefined })]
    const branches = invoke(splitter, args.default === undefined ? 'noDefaultBranch' : 'defaultBranch', rest)
    for (const [key, stream] of branches as Map<string, unknown>) parts.set(`${id}/${key}`, stream)
  }

  const argumentsOf = (call: string, args: Readonly<Record<string, unknown>>, receiver: unknown): unknown[] => {
    const other = parts.get(args.with as string)
    if (call.endsWith('oin')) return joinArguments(args, other)
    if (call === 'aggregate') return aggregateArguments(args as Record<string, string>, receiver)
    if (call === 'merge') return [other, ...optionsOf(args)]
    if (call === 'cogroup') return [...(other === undefined ? [] : [other]), functions[args.aggregator as string]]
    if (call === 'windowedBy') return [windowsOf(args.window as never)]
    if (call === 'process' || call === 'processValues')
      return [
        processors[args.processor as string],
        ...optionsOf(args),
        ...((args.stores as string[] | undefined) ?? [])
      ]
    if (call === 'suppress') return [suppression(args.suppressed as Settings)]
    if (call === 'peek' || call === 'foreach') return [() => {}]
    const names = ['predicate', 'mapper', 'mapperWithKey', 'reducer', 'adder', 'subtractor']
    const taken = names.filter((name) => args[name] !== undefined).map((name) => functions[args[name] as string])
    return [...topicOf(args), ...taken, ...optionsOf(args)]
  }

  for (const { id, on = 'builder', call, args = {} } of steps) {
    const receiver = parts.get(on)
    const method = call.replace('builder.', '')
    if (method === 'split') split(receiver, id, args)
    else if (method === 'emitOnWindowClose') parts.set(id, invoke(receiver, 'emitStrategy', ['onWindowClose']))
    else if (method === 'addStateStore')
      builder.addStateStore(
        keyValueStore(args.store as string, { key: serdeOf(args.key as string), value: serdeOf(args.value as string) })
      )
    else parts.set(id, invoke(receiver, method, argumentsOf(method, args, receiver)))
  }
  return builder.build({ topologyOptimization: optimization })
}

function invoke(receiver: unknown, method: string, args: readonly unknown[]): unknown {
  return (receiver as Record<string, Method>)[method](...args)
}

function topicOf({ topic, topics, pattern }: Readonly<Record<string, unknown>>): unknown[] {
  if (pattern !== undefined) return [new RegExp(pattern as string)]
  return topics === undefined && topic === undefined ? [] : [topics ?? topic]
}

function suppression({ type, ms, ...rest }: Settings): object {
  return { ...rest, ...(type === 'untilWindowCloses' ? { untilWindowCloses: true } : { untilTimeLimitMs: ms }) }
}
