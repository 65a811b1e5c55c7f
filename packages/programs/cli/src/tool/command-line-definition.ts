// The definition of a command line of Kafka's newer tools.

export interface Option {
  readonly long: string
  readonly short?: string
  /** Kafka prints the short name first. */
  readonly isShortFirst?: boolean
  readonly help: string
  readonly required?: boolean
  /** Takes no value. */
  readonly flag?: boolean
  /** Prints the version; other arguments are ignored. */
  readonly isVersion?: boolean
  /** May be given more than once. */
  readonly repeated?: boolean
  /** The placeholder for the value in usage and help; default: the name of the option. */
  readonly metavar?: string
  /** Takes all values up to the next option, one at least. */
  readonly isList?: boolean
  /** A number that must fit into this type of Java. */
  readonly type?: NumberType
  readonly choices?: readonly string[]
  readonly group?: Group
  /** An option of a newer release: usage and help leave it out, and abbreviations of the others keep their meaning. */
  readonly isUnlisted?: boolean
}

export type NumberType = 'Short' | 'Integer' | 'Long' | 'Double'

/** Options with the same object belong to one group. A group with a title has its own section in the help. */
export interface Group {
  /** The options exclude each other. */
  readonly isExclusive?: boolean
  /** One of these mutually exclusive options must be given. */
  readonly required?: boolean
  readonly title?: string
  readonly description?: string
}

export interface Command {
  readonly name: string
  /** The text in the list of commands; without it the command is not listed there. */
  readonly help?: string
  /** The text in the command's own help. */
  readonly description?: string
  readonly options: readonly Option[]
}

export interface CommandLine {
  readonly program: string
  readonly description: string
  /** A complete command line, which ends the help of the program. */
  readonly example?: string
  /** Options of the program before the command. */
  readonly options?: readonly Option[]
  readonly commands: readonly Command[]
  /** The heading of the commands in the help, and their placeholder in the usage. */
  readonly commandsTitle?: string
  readonly commandsDescription?: string
  readonly commandsMetavar?: string
}

/** The program, or one of its commands. */
export interface Level {
  readonly line: CommandLine
  readonly command?: Command
  /** Including -h. */
  readonly options: readonly Option[]
  readonly commands: readonly Command[]
}
