// The forms of an image's name: Docker completes a short name by itself, and containerd takes only the complete one.

/**
 * A name without a tag gets two: the version, and `latest`.
 *
 * @param {string} name For example `odradek`, `team/odradek:1.0` or `registry.example:5000/odradek`.
 * @param {string} version
 * @returns {{ tagged: string, qualified: string, tag: string }[]}
 */
export function imageNames(name, version) {
  const [, repository, givenTag] = /^(.*?)(?::([^:/]+))?$/.exec(name) ?? []
  const [first, ...rest] = repository.split('/')
  const hasRegistry = rest.length > 0 && (/[.:]/.test(first) || first === 'localhost')
  const prefix = hasRegistry ? '' : rest.length > 0 ? 'docker.io/' : 'docker.io/library/'

  const tags = givenTag === undefined ? [version, 'latest'] : [givenTag]
  return tags.map((tag) => ({ tagged: `${repository}:${tag}`, qualified: `${prefix}${repository}:${tag}`, tag }))
}
