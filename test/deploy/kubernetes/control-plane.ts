// Kubernetes' real API server, controller manager and etcd, on one host of a test network that this process has joined.
import assert from 'node:assert/strict'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CertificateFolder } from '@odradek/server/certificates'
import { eventually } from '@odradek/testkit'
import type { TestHost } from '@odradek/testkit/hosts'

export const NAMESPACE = '/api/v1/namespaces/data'
export const API_PORT = 6443

export class ControlPlane {
  readonly host: TestHost
  /** A PEM file with a certificate and its key. */
  readonly certificate: string
  readonly #authority: string
  readonly #kubeconfig: string
  readonly #token = randomUUID()

  constructor(host: TestHost) {
    const certificates = new CertificateFolder(join(host.folder, 'certificates'))
    this.host = host
    this.certificate = certificates.issue('api', [host.name])
    this.#authority = certificates.file('ca.pem')
    const cluster = { server: `https://${host.name}:${API_PORT}`, 'certificate-authority': this.#authority }
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'data' } }],
      'current-context': 'test'
    }
    this.#kubeconfig = this.#write('kubeconfig', JSON.stringify(config))
  }

  async start(): Promise<void> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const key = this.#write('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })))
    this.#run('etcd', `--data-dir=${join(this.host.folder, 'etcd')}`)
    const server = this.#run(
      'kube-apiserver',
      '--etcd-servers=http://127.0.0.1:2379',
      `--advertise-address=${this.host.address}`,
      `--tls-cert-file=${this.certificate}`,
      `--tls-private-key-file=${this.certificate}`,
      `--token-auth-file=${this.#write('tokens.csv', `${this.#token},admin,1,system:masters`)}`,
      '--authorization-mode=RBAC',
      '--service-cluster-ip-range=10.96.0.0/24',
      `--service-account-key-file=${key}`,
      `--service-account-signing-key-file=${key}`,
      '--service-account-issuer=https://localhost'
    )
    await eventually(() => this.call('GET', '/api/v1/namespaces/default'), 90_000).catch(() =>
      assert.fail(server.output)
    )
    this.#run(
      'kube-controller-manager',
      `--kubeconfig=${this.#kubeconfig}`,
      `--root-ca-file=${this.#authority}`,
      '--secure-port=0',
      '--leader-elect=false',
      '--controllers=statefulset,job,garbagecollector,serviceaccount,root-ca-cert-publisher'
    )
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await this.call('POST', '/api/v1/namespaces', { metadata: { name: 'data', labels } })
    await eventually(() => this.call('GET', `${NAMESPACE}/serviceaccounts/default`), 90_000)
  }

  async call<T>(method: 'GET' | 'POST' | 'PATCH' | 'DELETE', path: string, body?: object): Promise<T> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': type }
    const options = { host: this.host.name, port: API_PORT, ca: readFileSync(this.#authority), method, path, headers }
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(options, resolve).on('error', reject).end(JSON.stringify(body))
    )
    const content = await text(response)
    assert.ok(Number(response.statusCode) < 300, `${method} ${path}: ${content}`)
    return JSON.parse(content)
  }

  /** Rejects with the output if Helm fails. */
  helm(...args: string[]): Promise<string> {
    return this.#run('helm', `--kubeconfig=${this.#kubeconfig}`, ...args).result()
  }

  /** The environment is cleared, so that no proxy or cluster of the developer is used. */
  #run(...command: string[]) {
    return this.host.start('env', '-i', `PATH=${process.env.PATH}`, `HOME=${this.host.folder}`, ...command)
  }

  #write(name: string, content: string): string {
    const path = join(this.host.folder, name)
    writeFileSync(path, content, { mode: 0o600 })
    return path
  }
}
