// For tests that need only a few members of a large type. Unlike a cast, this lets the type checker report a renamed
// member. Prefer the real object or a fake of a narrow interface, because a member that the code starts to use is still
// missing here.

/** Some members of `T`, at any depth. A function may take and return less than the real one. */
export type Some<T> = T extends (...args: never[]) => unknown
  ? (...args: never[]) => unknown
  : T extends readonly (infer Item)[]
    ? readonly Some<Item>[]
    : T extends object
      ? { [Name in keyof T]?: Some<T[Name]> }
      : T

export function partial<T>(members: NoInfer<Some<T>>): T {
  return members as T
}
