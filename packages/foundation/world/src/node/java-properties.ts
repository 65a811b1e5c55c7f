// Java's system properties, as `-Dname=value` in the environment.

export function javaProperties(options: string): ReadonlyMap<string, string> {
  const found = options.matchAll(/(?:^|\s)["']?-D([\w.]+)=("[^"]*"(?!\S)|\S*)/g)
  return new Map(Array.from(found, ([, name, value]) => [name, value.replace(/^["']|["']$/g, '')]))
}

export function environmentProperties(env: Readonly<Record<string, string | undefined>>): ReadonlyMap<string, string> {
  return javaProperties(`${env.JAVA_TOOL_OPTIONS ?? ''} ${env.KAFKA_OPTS ?? ''}`)
}
