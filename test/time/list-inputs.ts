// Lists the parameters and options of the public API that are a time or a duration, by walking the types of the entry
// points. An input counts if its name is that of a time, or if its type accepts Temporal.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { API, type Signature, SymbolFlags, type Type, type Symbol as TypeSymbol } from 'typescript/sync'

const ROOT = join(import.meta.dirname, '../..')
const ENTRY_POINTS = [
  ...['index', 'streams', 'postgres', 'node-test', 'http/index'].map((name) => `programs/odradek/src/${name}.ts`),
  'libraries/schema-registry/src/index.ts'
].map((path) => join(ROOT, 'packages', path))
const TIME_NAME =
  /(^ms|Ms|Seconds|Millis)$|^(at|from|to|start|end|since|until|asOf|delay|duration|grace)$|[tT]ime(stamp|out|From|To)?$/
const PATH_LENGTH_MAX = 300

export interface TimeInput {
  /** `Type.method(parameter)` or `Type.option`, where the type is the one that declares it. */
  readonly name: string
  readonly acceptsTemporal: boolean
  readonly file: string
}

export function listTimeInputs(): TimeInput[] {
  const api = new API({ cwd: ROOT })
  try {
    const { options } = api.parseConfigFile(join(ROOT, 'tsconfig.json'))
    const { checker } = api.createProgram(ENTRY_POINTS, options).getProject()
    const found = new Map<string, TimeInput>()
    const visited = new Set<string>()
    const isOurs = (symbol: TypeSymbol) => /\/packages\/\w+\/(?!world\/src\/(?!node))/.test(findFile(symbol))

    function visitMember(symbol: TypeSymbol, name: string, isInput: boolean): void {
      const type = checker.getTypeOfSymbol(symbol)
      if (isInput) {
        const text = checker.typeToString(type)
        const acceptsTemporal =
          !text.includes('=>') && /^[^{]*\b(Time|Duration)(Input|Like)\b/.test(text.replace(/`.*?`/, ''))
        const isTime = TIME_NAME.test(symbol.name) && /^[^{(]*\b(number|Date)\b/.test(text)
        // A client setting has the same reader wherever it appears.
        const key = findFile(symbol).endsWith('generated/options.ts') ? `ClientSettings.${symbol.name}` : name
        if (isTime || acceptsTemporal) found.set(key, { name: key, acceptsTemporal, file: findFile(symbol) })
      }
      visitType(type, name, isInput)
    }

    /** The arguments of our functions are inputs, and so are the results of the user's functions. */
    function visitSignature(signature: Signature, name: string, isInput: boolean): void {
      for (const parameter of signature.getParameters()) visitMember(parameter, `${name}(${parameter.name})`, !isInput)
      visitType(signature.getReturnType(), `${name}()`, isInput)
    }

    function visitType(given: Type, path: string, isInput: boolean): void {
      if (visited.has(`${given.id} ${isInput}`)) return
      visited.add(`${given.id} ${isInput}`)
      assert.ok(path.length < PATH_LENGTH_MAX, `the types below ${path} never end`)

      if (given.isUnionType() || given.isIntersectionType()) {
        for (const part of given.getTypes()) visitType(part, path, isInput)
        return
      }
      if (!given.isObjectType()) return

      // A generic type is visited as declared, because its instantiations never end.
      if (given.isTypeReference()) for (const part of checker.getTypeArguments(given)) visitType(part, path, isInput)
      const type = given.isTypeReference() ? given.getTarget() : given
      if (type.id !== given.id) {
        visitType(type, path, isInput)
        return
      }
      // The user cannot implement one of our classes, but only pass an instance on.
      if (isInput && (type.getSymbol()?.flags ?? 0) & SymbolFlags.Class) return

      for (const signature of type.getCallSignatures()) visitSignature(signature, path, isInput)
      for (const signature of type.getConstructSignatures()) visitSignature(signature, `new ${path}`, isInput)
      for (const { valueType } of type.getIndexInfos()) visitType(valueType, path, isInput)
      for (const member of type.getProperties().filter(isOurs)) {
        if (/^(__|#|prototype$)|\./.test(member.name)) continue
        const parent = member.getParent()?.name ?? '__'
        visitMember(member, `${parent.startsWith('__') ? path : parent}.${member.name}`, isInput)
      }
    }

    for (const file of ENTRY_POINTS) {
      for (const exported of checker.getExportsOfModule(checker.getSymbolOfSourceFile(file) as TypeSymbol)) {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
        if (symbol.flags & SymbolFlags.Value) visitMember(symbol, exported.name, false)
      }
    }
    return [...found.values()]
  } finally {
    api.close()
  }
}

function findFile(symbol: TypeSymbol): string {
  return String(symbol.declarations[0]?.path ?? '')
}
