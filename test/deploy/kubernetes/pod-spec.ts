// Resolves the variables and volumes of a pod through the API server, for the fields that our charts use.
import assert from 'node:assert/strict'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ContainerSpec } from '../container.ts'
import { API_PORT, type ControlPlane, NAMESPACE } from './control-plane.ts'

export interface Probe {
  readonly exec?: { command: string[] }
  readonly httpGet?: { path: string; port: number }
}

export interface PodContainer {
  readonly image: string
  readonly command: string[]
  readonly args: string[]
  readonly env?: {
    name: string
    value?: string
    valueFrom?: { secretKeyRef?: { name: string; key: string; optional?: boolean }; fieldRef?: { fieldPath: string } }
  }[]
  readonly volumeMounts: { name: string; mountPath: string }[]
  readonly startupProbe?: Probe
  readonly readinessProbe?: Probe
  readonly lifecycle?: { preStop: Probe }
}

interface VolumeSource {
  readonly secret?: { secretName: string; items?: { key: string; path: string }[] }
  readonly configMap?: { name: string }
  readonly downwardAPI?: { items: { path: string; fieldRef: { fieldPath: string } }[] }
  readonly serviceAccountToken?: { path: string }
  readonly projected?: { sources: VolumeSource[] }
}

export interface Pod {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string; annotations: Record<string, string> }
  readonly spec: {
    nodeName: string
    subdomain?: string
    serviceAccountName: string
    restartPolicy: string
    initContainers?: PodContainer[]
    containers: PodContainer[]
    volumes: (VolumeSource & { name: string; persistentVolumeClaim?: { claimName: string } })[]
  }
}

type Files = Record<string, string>

async function readSecret(api: ControlPlane, name: string): Promise<Files> {
  const { data } = await api.call<{ data: Files }>('GET', `${NAMESPACE}/secrets/${name}`)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)]))
}

async function readFiles(api: ControlPlane, pod: Pod, source: VolumeSource): Promise<[string, string][]> {
  const { secret, configMap, downwardAPI, serviceAccountToken, projected } = source
  if (projected) return (await Promise.all(projected.sources.map((one) => readFiles(api, pod, one)))).flat()
  if (configMap)
    return Object.entries((await api.call<{ data: Files }>('GET', `${NAMESPACE}/configmaps/${configMap.name}`)).data)
  if (secret) {
    const data = await readSecret(api, secret.secretName)
    return secret.items?.map(({ key, path }) => [path, data[key]]) ?? Object.entries(data)
  }
  if (serviceAccountToken) {
    const path = `${NAMESPACE}/serviceaccounts/${pod.spec.serviceAccountName}/token`
    return [[serviceAccountToken.path, (await api.call<{ status: { token: string } }>('POST', path, {})).status.token]]
  }
  return (
    downwardAPI?.items.map(({ path, fieldRef }) => [
      path,
      pod.metadata.annotations[fieldRef.fieldPath.split("'")[1]]
    ]) ?? []
  )
}

/** Creates or refreshes the pod's volumes, and returns their folders by name. Only a claim outlives its pod. */
export async function writeVolumes(api: ControlPlane, pod: Pod): Promise<Record<string, string>> {
  const folders: Record<string, string> = {}
  for (const volume of pod.spec.volumes) {
    const folder = join(
      api.host.folder,
      volume.persistentVolumeClaim?.claimName ?? `${pod.metadata.uid}-${volume.name}`
    )
    mkdirSync(folder, { recursive: true })
    for (const [path, content] of await readFiles(api, pod, volume)) {
      writeFileSync(join(folder, '.new'), content)
      renameSync(join(folder, '.new'), join(folder, path))
    }
    folders[volume.name] = folder
  }
  return folders
}

export async function resolveContainer(api: ControlPlane, pod: Pod, container: PodContainer): Promise<ContainerSpec> {
  const variables: Files = { KUBERNETES_SERVICE_HOST: api.host.name, KUBERNETES_SERVICE_PORT: String(API_PORT) }
  const expand = (value: string) =>
    value.replace(/\$\$|\$\((\w+)\)/g, (whole, name) => (name === undefined ? '$' : (variables[name] ?? whole)))
  for (const { name, value = '', valueFrom: { secretKeyRef, fieldRef } = {} } of container.env ?? []) {
    if (secretKeyRef === undefined) {
      variables[name] = fieldRef?.fieldPath === 'spec.nodeName' ? pod.spec.nodeName : expand(value)
      continue
    }
    const data = await readSecret(api, secretKeyRef.name)
    if (secretKeyRef.key in data) variables[name] = data[secretKeyRef.key]
    else assert.ok(secretKeyRef.optional, `The Secret has no key ${secretKeyRef.key}`)
  }

  const folders = await writeVolumes(api, pod)
  const volumes = Object.fromEntries(container.volumeMounts.map(({ name, mountPath }) => [mountPath, folders[name]]))
  return { command: [...container.command, ...container.args].map(expand), variables, volumes }
}
