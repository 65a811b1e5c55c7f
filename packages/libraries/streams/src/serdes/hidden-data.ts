// Finds the data of a class instance that is not in its own enumerable fields, and that a store would therefore lose.
//
// JavaScript cannot list private fields. The declarations in a class's source show them. A compiler may have moved them
// into a WeakMap, in which case a getter of the class fails on a copy of the instance. Each class is inspected once.

const PRIVATE_FIELD = /(?<![.\w$]|static\s+)(#[\p{ID_Start}_$][\p{ID_Continue}$]*)(?=\s*[=;}]|[ \t]*\r?\n)/gu
// Foreign text: this is how JavaScript prints a built-in function.
const NATIVE_CODE = /\{\s*\[native code\]\s*\}$/

const findings = new WeakMap<object, string | undefined>()

/** Describes what would be lost, as the end of a sentence about the instance. */
export function findHiddenData(instance: object): string | undefined {
  const prototype = Object.getPrototypeOf(instance)
  // The prototype of a plain array is itself an array, in any realm.
  if (prototype === null || Array.isArray(prototype)) return undefined
  const finding = findings.getOrInsertComputed(prototype, () => inspectClass(instance))
  if (finding !== undefined || Error.isError(instance)) return finding
  if (Array.isArray(instance)) {
    const name = Object.keys(instance).find((key) => !/^\d+$/.test(key))
    return name === undefined ? undefined : `whose property ${name} would be lost`
  }

  const keys = Reflect.ownKeys(instance)
  if (keys.length === Object.keys(instance).length) return undefined
  const hidden = keys.find((key) => {
    const { enumerable, value } = Object.getOwnPropertyDescriptor(instance, key) as PropertyDescriptor
    return (!enumerable || typeof key === 'symbol') && value !== undefined && typeof value !== 'function'
  })
  return hidden === undefined ? undefined : `whose property ${String(hidden)} would be lost`
}

/** The names of the getters that the instance inherits from its classes. */
export function listGetters(instance: object): string[] {
  return listPrototypes(instance).flatMap((prototype) =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype)).flatMap(([name, { get }]) => (get ? [name] : []))
  )
}

function inspectClass(instance: object): string | undefined {
  const sources = listPrototypes(instance).map((prototype) =>
    Object.hasOwn(prototype, 'constructor') && typeof prototype.constructor === 'function'
      ? Function.prototype.toString.call(prototype.constructor)
      : ''
  )
  for (const source of sources) {
    const field = source.matchAll(PRIVATE_FIELD).find(([name]) => source.includes(`.${name}`))
    if (field !== undefined) return `whose private field ${field[0]} would be lost`
  }

  // A built-in object, such as a promise, a WeakMap or an iterator, keeps its data in internal slots.
  const isBuiltIn =
    !Error.isError(instance) && !Array.isArray(instance) && sources.some((source) => NATIVE_CODE.test(source))
  const isGenerator = Symbol.toStringTag in instance && /Generator|Iterator/.test(`${instance[Symbol.toStringTag]}`)
  if (isBuiltIn || isGenerator) return 'whose contents would be lost'

  // A getter that calls a private method fails on a copy too, but such a class has not been compiled.
  if (sources.some((source) => source.includes('this.#'))) return undefined
  const getter = listGetters(instance).find((name) => hasValue(instance, name) && !hasValue(copy(instance), name))
  return getter === undefined ? undefined : `whose ${getter} would be lost`
}

/** Without `Object.prototype`. */
function listPrototypes(instance: object): object[] {
  const prototypes: object[] = []
  for (let each = Object.getPrototypeOf(instance); each !== null; each = Object.getPrototypeOf(each)) {
    prototypes.push(each)
  }
  return prototypes.slice(0, -1)
}

function copy(instance: object): object {
  return Object.create(Object.getPrototypeOf(instance), Object.getOwnPropertyDescriptors(instance))
}

function hasValue(instance: object, name: string): boolean {
  try {
    return Reflect.get(instance, name) !== undefined
  } catch {
    return false
  }
}
