// How to pass each time and duration of Streams. The keys are the names that list-inputs.ts finds.
import { type DurationInput, string, type TimeInput } from 'odradek'
import * as streams from 'odradek/streams'
import { JoinWindows, SessionWindows, SlidingWindows, Stores, StreamsBuilder, TimeWindows } from 'odradek/streams'

/** Each function passes the value, and returns what shows its effect. Names that share one are separated by commas. */
export type Inputs<Value, Context = void> = Readonly<Record<string, (value: Value, context: Context) => unknown>>

export const DURATION_MS = 60_000
export const TIME_MS = Date.UTC(2026, 0, 2)

const TEXT = { key: string(), value: string() }
type Source = streams.KStream<string, string>

/** The description has the retention of each store. */
function describe(build: (source: Source, builder: StreamsBuilder) => unknown): unknown {
  const builder = new StreamsBuilder()
  build(builder.stream('in', TEXT), builder)
  const topology = builder.build()
  using _driver = new streams.TopologyTestDriver(topology)
  return streams.describeState(topology)
}

const describeStore = (store: { build(): unknown; retentionMs?: number; historyMs?: number }) => {
  store.build()
  return [store.retentionMs, store.historyMs]
}

const countWindows = (options: streams.MaterializedOptions<string, number>) =>
  describe((source) => source.groupByKey().windowedBy(new TimeWindows(10)).count(options))

const joinTable = (options: streams.JoinedOptions<string, string, string>) =>
  describe((source, builder) => source.join(builder.table('t', { ...TEXT, historyMs: 1e6 }), (left) => left, options))

/** Returns the timestamps of the output. */
function drive(
  act: (driver: streams.TopologyTestDriver) => unknown,
  build: (source: Source) => Source = (source) => source,
  options: streams.TopologyTestDriverOptions = {}
): unknown {
  const builder = new StreamsBuilder()
  build(builder.stream('in', TEXT)).to('out')
  using driver = new streams.TopologyTestDriver(builder.build(), options)
  act(driver)
  return driver
    .createOutputTopic('out')
    .readRecordsToList()
    .map(({ timestamp }) => timestamp)
}

const input = (driver: streams.TopologyTestDriver, options = {}) => driver.createInputTopic('in', options)
const pipeTwo = (topic: ReturnType<typeof input>) => topic.pipeValueList(['a', 'b'])
const pipeThree = (driver: streams.TopologyTestDriver) => {
  for (const step of [0, 1, 2]) input(driver).pipeInput('a', 'b', step * (DURATION_MS - 1))
}

const suppress = (options: streams.SuppressedOptions) =>
  drive(pipeThree, (source) => source.toTable().suppress(options).toStream() as Source)

function punctuate(interval: DurationInput, startMs?: TimeInput): unknown {
  const times: number[] = []
  const init = (context: streams.ProcessorContext<string, string>) =>
    void context.schedule(interval, 'WALL_CLOCK_TIME', (time) => void times.push(time), { startMs })
  drive(
    (driver) => driver.advanceWallClockTime(2 * TIME_MS),
    (source) => source.process(() => ({ init, process() {} }))
  )
  return times
}

function withMock(act: (context: streams.MockProcessorContext<unknown, unknown>) => unknown): unknown {
  const context = new streams.MockProcessorContext()
  act(context)
  const scheduled = context.scheduledPunctuators().map(({ intervalMs, startMs }) => [intervalMs, startMs])
  return [scheduled, context.currentStreamTimeMs(), context.currentSystemTimeMs()]
}

/** Each store has an entry at TIME_MS. */
function query<S extends streams.StateStore>(
  builder: streams.StoreBuilder<S>,
  read: (store: S) => unknown,
  value: unknown = 'b'
): unknown {
  const store = new streams.MockProcessorContext().addStateStore(builder)
  const session = new streams.Windowed('a', { start: TIME_MS, end: TIME_MS })
  const entry = 'fetchSession' in store ? [session, value] : ['a', value, TIME_MS]
  Reflect.apply(Reflect.get(store, 'put') as () => void, store, entry)

  const result = read(store)
  return Symbol.iterator in Object(result) ? Array.from(result as Iterable<unknown>) : result
}

type Read<S> = (store: S) => unknown
const windows = (read: Read<streams.WindowStore<string, string>>) =>
  query(streams.windowStore<string, string>('s', { sizeMs: 10, retentionMs: 100 }), read)
const windowsWithHeaders = (asked: streams.StoreQuery<unknown>) =>
  query(streams.windowStoreWithHeaders('s', { sizeMs: 10, retentionMs: 100 }), (store) => asked.run(store), {
    value: 'b',
    timestamp: TIME_MS,
    headers: []
  })
const sessions = (read: Read<streams.SessionStore<string, string>>) =>
  query(streams.sessionStore<string, string>('s', { retentionMs: 100 }), read)
const versions = (read: Read<streams.VersionedKeyValueStore<string, string>>) =>
  query(streams.versionedKeyValueStore<string, string>('s', { historyMs: 100 }), read)

const retention = (value: DurationInput) => ({ 'retention.ms': typeof value === 'number' ? String(value) : value })
/** The two names of a method's `from` and `to`. */
const range = (...methods: string[]) => methods.flatMap((each) => [`${each}(from)`, `${each}(to)`]).join()

export const STREAMS_DURATIONS: Inputs<DurationInput> = {
  'new TimeWindows(size)': (value) => new TimeWindows(value),
  'new TimeWindows(options).advanceMs': (advanceMs) => new TimeWindows(1e6, { advanceMs }),
  'GraceOptions.graceMs': (graceMs) =>
    [TimeWindows, SlidingWindows, SessionWindows].map((Each) => new Each(1, { graceMs })),
  'TimeWindows.advanceBy(advanceMs)': (value) => new TimeWindows(1e6).advanceBy(value),
  'TimeWindows.ofSizeWithNoGrace(sizeMs)': TimeWindows.ofSizeWithNoGrace,
  'TimeWindows.ofSizeAndGrace(sizeMs),TimeWindows.ofSizeAndGrace(graceMs)': (value) =>
    TimeWindows.ofSizeAndGrace(value, value),
  'new SlidingWindows(timeDifference)': (value) => new SlidingWindows(value),
  'SlidingWindows.ofTimeDifferenceWithNoGrace(timeDifferenceMs)': SlidingWindows.ofTimeDifferenceWithNoGrace,
  'SlidingWindows.ofTimeDifferenceAndGrace(timeDifferenceMs),SlidingWindows.ofTimeDifferenceAndGrace(graceMs)': (
    value
  ) => SlidingWindows.ofTimeDifferenceAndGrace(value, value),
  'new SessionWindows(inactivityGap)': (value) => new SessionWindows(value),
  'SessionWindows.ofInactivityGapWithNoGrace(inactivityGapMs)': SessionWindows.ofInactivityGapWithNoGrace,
  'SessionWindows.ofInactivityGapAndGrace(inactivityGapMs),SessionWindows.ofInactivityGapAndGrace(graceMs)': (value) =>
    SessionWindows.ofInactivityGapAndGrace(value, value),
  'new JoinWindows(timeDifference)': (value) => new JoinWindows(value),
  'JoinWindowsOptions.beforeMs': (beforeMs) => new JoinWindows(1, { beforeMs }),
  'JoinWindowsOptions.afterMs': (afterMs) => new JoinWindows(1, { afterMs }),
  'JoinWindows.of(timeDifferenceMs)': JoinWindows.of,
  'JoinWindows.ofTimeDifferenceWithNoGrace(timeDifferenceMs)': JoinWindows.ofTimeDifferenceWithNoGrace,
  'JoinWindows.ofTimeDifferenceAndGrace(timeDifferenceMs),JoinWindows.ofTimeDifferenceAndGrace(graceMs)': (value) =>
    JoinWindows.ofTimeDifferenceAndGrace(value, value),
  'JoinWindows.before(beforeMs)': (value) => new JoinWindows(1).before(value),
  'JoinWindows.after(afterMs)': (value) => new JoinWindows(1).after(value),
  'JoinWindows.grace(graceMs)': (value) => new JoinWindows(1).grace(value),
  'WindowedSerdes.timeWindowedSerdeFrom(size)': (value) =>
    streams.WindowedSerdes.timeWindowedSerdeFrom(string(), value).deserialize(Buffer.alloc(9), 't'),

  'MaterializedOptions.retentionMs': (retentionMs) => countWindows({ retentionMs }),
  'Materialized.withRetention(retentionMs)': (value) =>
    countWindows(streams.Materialized.as<string, number>('s').withRetention(value)),
  'MaterializedOptions.historyMs': (historyMs) => describe((source) => source.toTable({ historyMs })),
  'JoinedOptions.graceMs': (graceMs) => joinTable({ graceMs }),
  'Joined.with(graceMs)': (value) => joinTable(streams.Joined.with(string(), string(), string(), 'join', value)),
  'Joined.withGracePeriod(graceMs)': (value) =>
    joinTable(streams.Joined.as<string, string, string>('join').withGracePeriod(value)),
  'SuppressedOptions.untilTimeLimitMs': (untilTimeLimitMs) => suppress({ untilTimeLimitMs }),
  'Suppressed.untilTimeLimit(untilTimeLimitMs)': (value) => suppress(streams.Suppressed.untilTimeLimit(value)),
  'AutoOffsetReset.byDuration(byDurationMs)': streams.AutoOffsetReset.byDuration,
  'NodeTraits.source.offsetReset.byDurationMs': (byDurationMs) =>
    describe((_, builder) => builder.stream('t', { offsetReset: { byDurationMs } })),

  'WindowStoreOptions.sizeMs,WindowStoreOptions.retentionMs': (value) =>
    streams.windowStore('s', { sizeMs: value, retentionMs: value }).build().options,
  'SessionStoreOptions.retentionMs,sessionStore(options).retentionMs': (retentionMs) =>
    describeStore(streams.sessionStore('s', { retentionMs })),
  'versionedKeyValueStore(options).historyMs,new VersionedKeyValueStore(historyMs)': (historyMs) =>
    describeStore(streams.versionedKeyValueStore('s', { historyMs })),
  'ChangelogRetention.retentionMs,ChangelogRetention.historyMs': (value) =>
    describeStore(
      new streams.StoreBuilder({
        name: 's',
        build: streams.keyValueStore('s').build,
        retentionMs: value,
        historyMs: value
      })
    ),
  'Stores.persistentWindowStore(retention),Stores.persistentWindowStore(size)': (value) =>
    Stores.persistentWindowStore('s', value, value, false),
  'Stores.persistentSessionStore(retentionMs),Stores.sessionStoreBuilder(from).retentionMs,StoreSupplier.retentionMs': (
    value
  ) => describeStore(Stores.sessionStoreBuilder(Stores.persistentSessionStore('s', value), null, null)),
  'Stores.persistentVersionedKeyValueStore(historyMs),Stores.versionedKeyValueStoreBuilder(from).historyMs,StoreSupplier.historyMs':
    (value) =>
      describeStore(
        Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore('s', value), null, null)
      ),
  'NewStoreOptions.logging,StoreBuilderInit.logging': (value) =>
    streams.keyValueStore('s', { logging: retention(value) }).changelog,
  'StoreBuilder.withLoggingEnabled(settings)': (value) =>
    streams.keyValueStore('s').withLoggingEnabled(retention(value)).changelog,
  'StoreOptions.logging,Materialized.withLoggingEnabled(logging)': (value) =>
    countWindows(streams.Materialized.as<string, number>('s').withLoggingEnabled(retention(value))),
  'StreamJoined.withLoggingEnabled(logging)': (value) =>
    describe((source, builder) =>
      source.join(
        builder.stream('other', TEXT),
        (left) => left,
        new JoinWindows(1),
        streams.StreamJoined.as<string, string, string>('s').withLoggingEnabled(retention(value))
      )
    ),
  'SuppressedOptions.logging,BufferConfig.withLoggingEnabled(logging),Suppressed.untilWindowCloses(bounds).logging': (
    value
  ) =>
    suppress(
      streams.Suppressed.untilTimeLimit(1, streams.BufferConfig.unbounded().withLoggingEnabled(retention(value)))
    ),

  'ProcessingContext.schedule(intervalMs)': (value) => punctuate(value),
  'MockProcessorContext.schedule(intervalMs)': (value) =>
    withMock((context) => context.schedule(value, 'STREAM_TIME', () => {})),
  'TopologyTestDriverOptions.emitIntervalMs': (emitIntervalMs) => drive(pipeThree, undefined, { emitIntervalMs }),
  'TopologyTestDriver.advanceWallClockTime(duration)': (value) =>
    drive((driver) => {
      driver.advanceWallClockTime(value)
      pipeTwo(input(driver))
    }),
  'InputOptions.autoAdvanceMs': (autoAdvanceMs) => drive((driver) => pipeTwo(input(driver, { autoAdvanceMs }))),
  'TestInputTopic.advanceTime(ms)': (value) =>
    drive((driver) => {
      const topic = input(driver)
      topic.advanceTime(value)
      pipeTwo(topic)
    }),
  'TestInputTopic.pipeValueList(advanceMs),TestInputTopic.pipeKeyValueList(advanceMs)': (value) =>
    drive((driver) => input(driver).pipeValueList(['a', 'b'], 0, value))
}

export const STREAMS_TIMES: Inputs<TimeInput> = {
  'new UnlimitedWindows(startMs)': (value) => new streams.UnlimitedWindows(value),
  'UnlimitedWindows.startOn(startMs)': (value) => streams.UnlimitedWindows.of().startOn(value),
  'new StreamRecord(timestamp)': (value) => new streams.StreamRecord('a', 'b', value),
  'StreamRecord.withTimestamp(timestamp),FixedKeyRecord.withTimestamp(timestamp)': (value) =>
    new streams.StreamRecord('a', 'b', 0).withTimestamp(value),
  'the result of a timestampExtractor': (value) => drive(pipeThree, undefined, { timestampExtractor: () => value }),
  'ProcessingContext.schedule(options).startMs': (value) => punctuate(1001, value),

  'WindowBase.put(windowStart)': (value) =>
    windows((store) => {
      store.put('b', 'c', value)
      return store.all()
    }),
  'WindowBase.fetch(start),ReadOnlyWindowStore.fetch(start)': (value) => windows((store) => store.fetch('a', value)),
  [range('WindowBase.fetch', 'ReadOnlyWindowStore.fetch')]: (value) =>
    windows((store) => [...store.fetch('a', value, value), ...store.fetch('a', 'b', value, value)]),
  [range('WindowBase.backwardFetch', 'ReadOnlyWindowStore.backwardFetch')]: (value) =>
    windows((store) => store.backwardFetch('a', value, value)),
  [range('WindowBase.fetchAll', 'ReadOnlyWindowStore.fetchAll')]: (value) =>
    windows((store) => store.fetchAll(value, value)),
  [range('WindowBase.backwardFetchAll', 'ReadOnlyWindowStore.backwardFetchAll')]: (value) =>
    windows((store) => store.backwardFetchAll(value, value)),
  [range('new WindowKeyQuery', 'WindowKeyQuery.withKeyAndWindowStartRange')]: (value) =>
    windows((store) => streams.WindowKeyQuery.withKeyAndWindowStartRange('a', value, value).run(store)),
  [range('new WindowRangeQuery', 'WindowRangeQuery.withWindowStartRange')]: (value) =>
    windows((store) => streams.WindowRangeQuery.withWindowStartRange(value, value).run(store)),
  [range(
    'new TimestampedWindowKeyWithHeadersQuery',
    'TimestampedWindowKeyWithHeadersQuery.withKeyAndWindowStartRange'
  )]: (value) =>
    windowsWithHeaders(streams.TimestampedWindowKeyWithHeadersQuery.withKeyAndWindowStartRange('a', value, value)),
  [range('new TimestampedWindowRangeWithHeadersQuery', 'TimestampedWindowRangeWithHeadersQuery.withWindowStartRange')]:
    (value) => windowsWithHeaders(streams.TimestampedWindowRangeWithHeadersQuery.withWindowStartRange(value, value)),
  'SessionBase.fetchSession(startTime),SessionBase.fetchSession(endTime),ReadOnlySessionStore.fetchSession(start),ReadOnlySessionStore.fetchSession(end)':
    (value) => sessions((store) => store.fetchSession('a', value, value)),
  'SessionBase.findSessions(search),ReadOnlySessionStore.findSessions(search)': (value) =>
    sessions((store) => store.findSessions('a', value, value)),
  'SessionBase.backwardFindSessions(search),ReadOnlySessionStore.backwardFindSessions(search)': (value) =>
    sessions((store) => store.backwardFindSessions('a', 'b', value, value)),
  'VersionedKeyValueStore.get(time)': (value) => versions((store) => store.get('a', value)),
  'VersionedKeyValueStore.put(time)': (value) => versions((store) => [store.put('b', 'c', value), store.get('b')]),
  'VersionedKeyValueStore.delete(timestamp)': (value) => versions((store) => store.delete('a', value)),
  'new VersionedKeyQuery(asOf),VersionedKeyQuery.asOf(timestamp)': (value) =>
    versions((store) => streams.VersionedKeyQuery.withKey('a').asOf(value).run(store)),
  'new MultiVersionedKeyQuery(range).from,MultiVersionedKeyQuery.fromTime(from)': (value) =>
    versions((store) => streams.MultiVersionedKeyQuery.withKey('a').fromTime(value).run(store)),
  'new MultiVersionedKeyQuery(range).to,MultiVersionedKeyQuery.toTime(to)': (value) =>
    versions((store) => streams.MultiVersionedKeyQuery.withKey('a').toTime(value).run(store)),

  'MockProcessorContext.schedule(options).startMs': (startMs) =>
    withMock((context) => context.schedule(1, 'STREAM_TIME', () => {}, { startMs })),
  'MockProcessorContext.setCurrentStreamTimeMs(time)': (value) =>
    withMock((context) => context.setCurrentStreamTimeMs(value)),
  'MockProcessorContext.setCurrentSystemTimeMs(time)': (value) =>
    withMock((context) => context.setCurrentSystemTimeMs(value)),
  'TopologyTestDriverOptions.startMs': (startMs) => drive((driver) => pipeTwo(input(driver)), undefined, { startMs }),
  'InputOptions.startTimestamp': (startTimestamp) => drive((driver) => pipeTwo(input(driver, { startTimestamp }))),
  'TestInputTopic.pipeInput(options)': (value) => drive((driver) => input(driver).pipeInput('a', 'b', value)),
  'TestRecordOptions.timestamp': (timestamp) => drive((driver) => input(driver).pipeInput('a', 'b', { timestamp })),
  'TestInputTopic.pipeValueList(startTimestamp),TestInputTopic.pipeKeyValueList(startTimestamp)': (value) =>
    drive((driver) => input(driver).pipeValueList(['a'], value))
}
