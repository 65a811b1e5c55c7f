// Runs command lines as a user would, in a temporary folder that is removed after the tests of the file.
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after } from 'node:test'
import { promisify } from 'node:util'
import { repositoryRoot as root } from '../support/toolchains.ts'

export const cwd = mkdtempSync(join(tmpdir(), 'odradek-backup-'))
after(() => rmSync(cwd, { recursive: true, force: true }))
export const LONG = { timeout: 240_000 }

export async function shell(
  line: string,
  { bootstrapServers }: { bootstrapServers: string },
  variables = {}
): Promise<string> {
  const PATH = `${dirname(process.execPath)}:${root}/bin:${process.env.PATH}`
  const env = { ...process.env, PATH, ODRADEK_BROKERS: bootstrapServers, ...variables }
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', line], { cwd, env })
  return stdout + stderr
}
