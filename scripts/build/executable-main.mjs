// The main module of the single executable (executable.mjs), which has the built package beside it in a virtual folder.
// It gives the package what an installation has, so that the package needs no code of its own for the executable:
// a program for each command, children that get Node's flags, and a place for further packages.
//
// Node passes the whole command line to this module. If the first word is `node`, the line is read as Node would read
// it, and otherwise that word selects the command.
import childProcess from 'node:child_process'
import fs, { existsSync } from 'node:fs'
import { createRequire, registerHooks, syncBuiltinESMExports } from 'node:module'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'

const NODE = 'node'
const ownFlags = [...process.execArgv]

const programOf = (name) => join(import.meta.dirname, 'lib/bin', `${name.replace(/\.sh$/, '')}.mjs`)
const isKafkaCommand = (name = '') =>
  /^(kafka|connect|zookeeper|schema)-[\w.-]+$/.test(name) && existsSync(programOf(name))

/** Runs the command that the file's name or the first argument names, or else `odradek`. */
async function runCommand(words) {
  const linkName = basename(process.argv0)
  const [name, ...args] = isKafkaCommand(linkName)
    ? [linkName, ...words]
    : isKafkaCommand(words[0])
      ? words
      : ['odradek', ...words]

  // The stop commands find a server by its command line, which only a new program can change.
  const mayBeServer = name === 'odradek' ? /^(start$|-|$)/.test(args[0] ?? '') : name.includes('-server-start')
  if (mayBeServer && !process.connected) process.execve?.(process.execPath, [NODE, programOf(name), ...args])
  await runProgram(programOf(name), args)
}

/** `words` are flags, and then a program or `-e` with a script, and its arguments. */
async function runAsNode(words) {
  const at = words.findIndex((word) => !word.startsWith('-'))
  const [flags, program, args] = [words.slice(0, at), words[at], words.slice(at + 1)]
  if (flags.at(-1) === '-e') {
    process.argv.splice(1, Infinity, ...args)
    return new Function('require', program)(createRequire(import.meta.url))
  }

  // The flags have arrived through NODE_OPTIONS (see `asNode`), from which this process's own children must not get them.
  const added = flags.join(' ')
  if (added !== '' && process.env.NODE_OPTIONS?.endsWith(added))
    process.env.NODE_OPTIONS = process.env.NODE_OPTIONS.slice(0, -added.length).trimEnd()
  process.execArgv.push(...flags)
  await runProgram(program, args)
}

async function runProgram(program, args) {
  process.argv.splice(1, Infinity, program, ...args)
  await import(pathToFileURL(program).href)
}

/** The executable takes Node's flags, such as a child's heap limit, only from NODE_OPTIONS. */
function asNode(options = {}, flags = []) {
  const env = options.env ?? process.env
  const NODE_OPTIONS = [env.NODE_OPTIONS ?? '', ...flags].join(' ').trimStart()
  return { ...options, argv0: NODE, env: flags.length === 0 ? env : { ...env, NODE_OPTIONS } }
}

/** Makes `fork`, and `spawn` of `process.execPath`, start this executable as Node. */
function adaptChildren() {
  const { fork, spawn } = childProcess
  const withoutOwn = (words) => words.filter((word) => !ownFlags.includes(word))
  const split = (args, options) => (Array.isArray(args) ? [args, options] : [[], args ?? options])
  Object.assign(childProcess, {
    fork(program, ...rest) {
      const [args, options] = split(...rest)
      const execArgv = withoutOwn(options?.execArgv ?? process.execArgv)
      return fork(program, args, { ...asNode(options, execArgv), execArgv })
    },
    spawn(file, ...rest) {
      const [args, options] = split(...rest)
      return file === process.execPath ? spawn(file, withoutOwn(args), asNode(options)) : spawn(file, args, options)
    }
  })
  syncBuiltinESMExports()
}

/**
 * A user's module, such as a connector, may import Odradek's packages from the executable. The executable in turn finds
 * optional packages in a node_modules beside it.
 */
function adaptImports() {
  const inside = new URL('.', import.meta.url).href
  const outside = pathToFileURL(process.execPath).href
  registerHooks({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context)
      } catch (error) {
        const isInside = context.parentURL?.startsWith(inside)
        if (!isInside && /^@?odradek(\/|$)/.test(specifier))
          return { url: import.meta.resolve(specifier), shortCircuit: true }
        if (isInside && /^[@\w]/.test(specifier)) return next(specifier, { ...context, parentURL: outside })
        throw error
      }
    }
  })
}

/** While a virtual folder is mounted, Node's own `fs.writev` throws for every file. */
function adaptWrites() {
  Object.assign(fs, {
    writev(fd, buffers, ...rest) {
      const callback = rest.pop()
      const bytes = Buffer.concat(buffers)
      fs.write(fd, bytes, 0, bytes.length, rest[0] ?? null, (error, written) => callback(error, written, buffers))
    }
  })
  syncBuiltinESMExports()
}

adaptChildren()
adaptWrites()
adaptImports()
await (process.argv0 === NODE ? runAsNode : runCommand)(process.argv.slice(2))
