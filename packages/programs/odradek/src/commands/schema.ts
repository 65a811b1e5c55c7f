// odradek schema: manages the subjects of Odradek's schema registry or a compatible one.

import { extname } from 'node:path'
import { fileText, OdradekError } from '@odradek/base'
import {
  COMPATIBILITY_LEVELS,
  differenceLines,
  explainChangedMeanings,
  schemaLines
} from '@odradek/operations/schema-difference'
import type { Schema, SchemaType } from '@odradek/schema-registry'
import { type Arguments, outputOption, runVerb, usageError, type Verb } from './support/arguments.ts'
import { readBytes } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { show } from './support/output.ts'
import { openRegistry, registryOption } from './support/registry.ts'

export const schema = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('schema', verbs, args, io)

const open = (args: Arguments, io: CommandIo) => openRegistry(args, io, { isAlone: true })

const TYPES = ['AVRO', 'PROTOBUF', 'JSON'] as const
const TYPES_BY_EXTENSION: Readonly<Record<string, SchemaType>> = { '.avsc': 'AVRO', '.proto': 'PROTOBUF' }

const fileOptions = {
  ...registryOption,
  type: {
    value: 'TYPE',
    choices: TYPES,
    help: 'AVRO, PROTOBUF or JSON (default: AVRO for .avsc, PROTOBUF for .proto)'
  },
  reference: { value: 'NAME=SUBJECT:VERSION', isMany: true, help: 'a schema that this one imports' },
  normalize: { help: 'normalize the schema' }
}

const messageOptions = {
  ...registryOption,
  message: { value: 'NAME', help: 'the Protobuf message (default: the first)' }
}
const LEVELS = Object.keys(COMPATIBILITY_LEVELS)

function parseVersion(text = 'latest'): number | 'latest' {
  if (text !== 'latest' && !/^[1-9]\d*$/.test(text)) throw usageError(`A version is a number or latest, not ${text}`)
  return text === 'latest' ? text : Number(text)
}

function readSchema(args: Arguments, io: CommandIo): Schema {
  const [, file] = args.rest
  const named = args.text('type')?.toUpperCase()
  const schemaType =
    named === undefined ? TYPES_BY_EXTENSION[extname(file).toLowerCase()] : TYPES.find((each) => each === named)
  if (schemaType === undefined)
    throw usageError(`Cannot determine the schema type of ${file}: specify --type ${TYPES.join('|')}`)
  const references = args.entries('reference').map(([name, target]) => {
    const [, subject, version] = /^(.+):(\d+)$/.exec(target) ?? []
    if (subject === undefined) throw usageError(`--reference must be NAME=SUBJECT:VERSION, not ${name}=${target}`)
    return { name, subject, version: Number(version) }
  })
  const schema = fileText(readBytes(file, io), file)
  if (schema.trim() === '') throw usageError(`${file} is empty`)
  return { schema, schemaType, references }
}

function difference(...schemas: [old: Schema, next: Schema]): string {
  const [old, next] = schemas.map(schemaLines)
  return differenceLines(old, next)
    .map(({ mark, text }) => `${mark} ${text}\n`)
    .join('')
}

export const verbs: Readonly<Record<string, Verb>> = {
  list: {
    spec: {
      usage: 'schema list',
      about: 'Lists the subjects with their latest versions.',
      options: { ...registryOption, ...outputOption }
    },
    run: (args, io) =>
      show(args, io, async () => {
        const found = await (await open(args, io)).latestVersions()
        const rows = found.map(({ subject, version, id, schemaType }) => ({
          subject,
          version,
          id,
          type: schemaType
        }))
        return { rows, columns: ['subject', 'version', 'id', 'type'] }
      })
  },
  show: {
    spec: {
      usage: 'schema show SUBJECT [VERSION]',
      about: 'Prints a schema, by default the latest.',
      options: registryOption,
      least: 1,
      most: 2
    },
    async run(args, io) {
      const found = await (await open(args, io)).getVersion(args.rest[0], parseVersion(args.rest[1]))
      io.out(`${found.schema.trimEnd()}\n`)
      return 0
    }
  },
  register: {
    spec: {
      usage: 'schema register SUBJECT FILE',
      about: 'Registers a schema, and prints its id.',
      options: fileOptions,
      least: 2,
      most: 2
    },
    async run(args, io) {
      const schema = readSchema(args, io)
      const registry = await open(args, io)
      const [[subject], options] = [args.rest, { normalize: args.has('normalize') }]
      const changes = await registry.listChangedMeanings(subject, schema, options)
      if (changes.length > 0)
        throw new OdradekError(
          'SCHEMA_INVALID',
          `The schema of ${subject} is not compatible: ${explainChangedMeanings(changes)}`
        )
      io.out(`${await registry.register(subject, schema, options)}\n`)
      return 0
    }
  },
  check: {
    spec: {
      usage: 'schema check SUBJECT FILE',
      about: 'Checks whether a schema is compatible with the versions of a subject.',
      exitCodes: { 0: 'the schema is compatible', 1: 'the schema is incompatible, or the command failed' },
      options: { ...fileOptions, diff: { help: 'also print the difference from the latest version' } },
      least: 2,
      most: 2
    },
    async run(args, io) {
      const schema = readSchema(args, io)
      const registry = await open(args, io)
      const options = { version: 'all', normalize: args.has('normalize') } as const
      const verdict = await registry.checkCompatibility(args.rest[0], schema, options)
      const changes = verdict.isCompatible ? await registry.listChangedMeanings(args.rest[0], schema, options) : []
      const { isCompatible, messages } =
        changes.length === 0 ? verdict : { isCompatible: false, messages: [explainChangedMeanings(changes)] }
      io.out(`${[isCompatible ? 'compatible' : 'incompatible', ...messages].join('\n')}\n`)
      if (args.has('diff')) io.out(difference(await registry.getLatest(args.rest[0]), schema))
      return isCompatible ? 0 : 1
    }
  },
  compare: {
    spec: {
      usage: 'schema compare SUBJECT [OLD [NEW]]',
      about: 'Prints the difference between two versions, by default the last two.',
      options: registryOption,
      least: 1,
      most: 3
    },
    async run(args, io) {
      const [[subject, from, to], registry] = [args.rest, await open(args, io)]
      const older = from === undefined ? (await registry.versions(subject)).at(-2) : parseVersion(from)
      if (older === undefined) throw usageError(`${subject} has only one version`)
      const [old, next] = await Promise.all([older, parseVersion(to)].map((each) => registry.getVersion(subject, each)))
      io.out(
        `--- version ${old.version}, id ${old.id}\n+++ version ${next.version}, id ${next.id}\n${difference(old, next)}`
      )
      return 0
    }
  },
  level: {
    spec: {
      usage: 'schema level SUBJECT [LEVEL]',
      about: `Prints or sets the compatibility level of a subject: ${LEVELS.join(', ')}.`,
      options: registryOption,
      least: 1,
      most: 2
    },
    async run(args, io) {
      const [subject, level] = [args.rest[0], args.rest.at(1)?.toUpperCase()]
      if (level !== undefined && !LEVELS.includes(level))
        throw usageError(`The compatibility level must be one of ${LEVELS.join(', ')}, not ${args.rest[1]}`)
      const registry = await open(args, io)
      if (level !== undefined) await registry.setCompatibilityLevel(subject, { level })
      // A level can be set before the first version exists, but a missing subject is more often a typo, so warn.
      await registry.versions(subject).catch((error) => io.err(`${error.message}\n`))
      io.out(`${await registry.compatibilityLevel(subject)}\n`)
      return 0
    }
  },
  delete: {
    spec: {
      usage: 'schema delete SUBJECT [VERSION]',
      about: 'Deletes a version, or a subject with all its versions. Their records can still be decoded.',
      options: {
        ...registryOption,
        permanent: { help: 'permanently remove a soft-deleted schema; its records may become impossible to decode' }
      },
      least: 1,
      most: 2
    },
    async run(args, io) {
      const [[subject, version], options] = [args.rest, { permanent: args.has('permanent') }]
      const registry = await open(args, io)
      if (version === undefined) await registry.deleteSubject(subject, options)
      else await registry.deleteVersion(subject, parseVersion(version), options)
      io.out(
        `Deleted ${version === undefined ? '' : `version ${version} of `}${subject}${options.permanent ? ' permanently' : ''}\n`
      )
      return 0
    }
  },
  example: {
    spec: {
      usage: 'schema example SUBJECT',
      about:
        'Prints a sample record for the latest schema, which you can edit and send with produce -i objects --encode.',
      options: messageOptions,
      least: 1,
      most: 1
    },
    async run(args, io) {
      const [registry, { exampleRecord }] = [await open(args, io), await import('@odradek/schema-registry/json')]
      io.out(`${exampleRecord(await registry.resolve(await registry.getLatest(args.rest[0])), args.text('message'))}\n`)
      return 0
    }
  },
  types: {
    spec: {
      usage: 'schema types SUBJECT...',
      about: 'Prints TypeScript types for the latest schemas: OrdersValue for the subject orders-value.',
      options: messageOptions,
      least: 1,
      most: 1000
    },
    async run(args, io) {
      const registry = await open(args, io)
      const file = new (await import('@odradek/schema-registry/json')).TypeScriptFile()
      for (const subject of new Set(args.rest))
        file.add(subject, await registry.resolve(await registry.getLatest(subject), { subject }), args.text('message'))
      io.out(`// Written by odradek schema types.\n\n${file}`)
      return 0
    }
  }
}
