// The containers that the shipped files describe, as docker-compose and helm render them.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import type { ContainerSpec } from './container.ts'

export interface Service extends ContainerSpec {
  /** Undefined where the engine makes up a name for each new container. */
  readonly hostname?: string
  /** Its name in the network. */
  readonly name: string
  /** The name that it has together with others. */
  readonly sharedName?: string
  readonly probeCommand?: readonly string[]
  readonly stopCommand?: readonly string[]
  readonly httpProbe?: { readonly path: string; readonly port: number }
}

type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>

const render = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', cwd: join(import.meta.dirname, '../../deploy') })

/** Volumes are folders below `folder`. */
export function fromCompose(file: string, folder: string): Service[] {
  const { services } = JSON.parse(render('docker-compose', '-f', file, 'config', '--format', 'json'))
  return Object.keys(services).map((name) => {
    const { hostname, command, environment = {}, volumes: mounts = [], healthcheck } = services[name]
    const volumes: Record<string, string> = {}
    for (const { source, target } of mounts) volumes[target] = join(folder, source)
    return { name, hostname, command, variables: environment, volumes, probeCommand: healthcheck?.test.slice(1) }
  })
}

interface Volume {
  readonly secret?: { secretName: string; items?: { key: string; path: string }[] }
  readonly configMap?: { name: string }
}

function volumeFiles({ secret, configMap }: Volume, { secrets, configMaps }: Record<string, Secrets>): string[][] {
  if (secret === undefined) return configMap === undefined ? [] : Object.entries(configMaps[configMap.name])
  const values = secrets[secret.secretName]
  return secret.items?.map(({ key, path }) => [path, values[key]]) ?? Object.entries(values)
}

/** The pods of the release `shop` in the namespace `data`. */
export function fromChart(values: string, folder: string, secrets: Secrets = {}, resources: object[] = []): Service[] {
  const given = ['--set', values, '--set-json', `apply.resources=${JSON.stringify(resources)}`]
  const text = render('helm', 'template', 'shop', 'helm/odradek', '--namespace', 'data', ...given)
  const objects = parseAllDocuments(text).map((one) => one.toJS())
  const configMaps = Object.fromEntries(
    objects.filter(({ data }) => data).map(({ metadata, data }) => [metadata.name, data])
  )
  const workloads = objects.filter(({ spec }) => spec?.template !== undefined)
  return workloads.flatMap(({ metadata, spec }) =>
    Array.from({ length: spec.replicas ?? 1 }, (_, ordinal): Service => {
      const hostname = `${metadata.name}-${ordinal}`
      const pod = spec.template.spec
      const [{ command, args, env = [], volumeMounts, readinessProbe, lifecycle }] = pod.containers
      const variables: Record<string, string> = {}
      const expand = (value: string) => value.replace(/\$\((\w+)\)/g, (whole, name) => variables[name] ?? whole)
      for (const { name, value, valueFrom } of env)
        variables[name] = valueFrom
          ? (secrets[valueFrom.secretKeyRef.name][valueFrom.secretKeyRef.key] ?? '')
          : expand(value)
      const volumes: Record<string, string> = {}
      for (const { name, mountPath } of volumeMounts) volumes[mountPath] = join(folder, hostname, name)
      for (const volume of pod.volumes) {
        mkdirSync(join(folder, hostname, volume.name), { recursive: true })
        for (const [path, content] of volumeFiles(volume, { secrets, configMaps }))
          writeFileSync(join(folder, hostname, volume.name, path), content)
      }
      return {
        hostname,
        name: spec.serviceName === undefined ? hostname : `${hostname}.${spec.serviceName}.data.svc`,
        sharedName: `${metadata.name}.data.svc`,
        command: [...command, ...args].map(expand),
        variables,
        volumes,
        stopCommand: lifecycle?.preStop.exec.command,
        httpProbe: readinessProbe?.httpGet
      }
    })
  )
}
