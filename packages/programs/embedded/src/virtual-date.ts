// Makes the global `Date` and `Temporal.Now` show a scenario's virtual time. `Date` becomes a proxy with the real
// prototype, so dates are real dates, and `instanceof` and subclasses work across the start and the end of the scenario.

/**
 * Disposing restores the real `Date`. A `Date` that the test has already faked is left alone.
 *
 * A date's `constructor` can equal either the proxy or a `Date` that a library has saved earlier, but not both. Without
 * `replaceDate` there is no proxy, and only `Date.now()` is virtual.
 */
export function useVirtualDate(now: () => number, { replaceDate = true }: { replaceDate?: boolean }): Disposable {
  const real = globalThis.Date
  // Foreign text: this is how JavaScript prints a built-in function.
  if (!Function.prototype.toString.call(real).startsWith('function Date() { [native code]')) {
    return { [Symbol.dispose]() {} }
  }

  // A reference to the proxy can outlive the scenario, for example as the base of a class.
  let isActive = true
  const realNow = real.now
  const virtual = new Proxy(real, {
    apply: () => (isActive ? new real(now()).toString() : real()),
    construct: (_, args, newTarget) =>
      Reflect.construct(real, isActive && args.length === 0 ? [now()] : args, newTarget)
  })
  real.now = () => (isActive ? now() : realNow())
  if (replaceDate) {
    real.prototype.constructor = virtual
    globalThis.Date = virtual
  }

  return {
    [Symbol.dispose]() {
      isActive = false
      real.now = realNow
      real.prototype.constructor = real
      globalThis.Date = real
    }
  }
}

/** Disposing restores the real functions. A `Temporal.Now` that the test has already faked is left alone. */
export function useVirtualTemporal(now: () => number): Disposable {
  // Node can be built without Temporal.
  const Now = globalThis.Temporal?.Now
  // Foreign text: this is how JavaScript prints a built-in function.
  if (!String(Now?.instant).includes('[native code]')) return { [Symbol.dispose]() {} }

  // A reference to one of the functions can outlive the scenario.
  let readMs = now
  const real = Object.getOwnPropertyDescriptors(Now)
  const instant = () => Temporal.Instant.fromEpochMilliseconds(Math.floor(readMs()))
  const zoned = (zone: Temporal.TimeZoneLike = Now.timeZoneId()) => instant().toZonedDateTimeISO(zone)
  Object.assign(Now, {
    instant,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainDateTime(),
    plainDateISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainDate(),
    plainTimeISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainTime()
  })

  return {
    [Symbol.dispose]() {
      readMs = () => Date.now()
      Object.defineProperties(Now, real)
    }
  }
}
