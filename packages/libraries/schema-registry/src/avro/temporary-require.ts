// Defines a global `require` for built-in modules, unless there is one. Only avsc.ts may import this file.
const isMissing = !('require' in globalThis)
if (isMissing) Reflect.set(globalThis, 'require', (name: string) => process.getBuiltinModule(name))

export function removeTemporaryRequire(): void {
  if (isMissing) Reflect.deleteProperty(globalThis, 'require')
}
