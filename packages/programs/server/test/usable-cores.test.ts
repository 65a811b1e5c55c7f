import assert from 'node:assert/strict'
import { test } from 'node:test'
import { usableCores } from '../src/cores/usable-cores.ts'

const count = (group: string, files: Record<string, string>) =>
  usableCores(64, (path) => (path === '/proc/self/cgroup' ? group : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')))
const version1 = (quota: number) => ({ 'cpu/cpu.cfs_quota_us': `${quota}\n`, 'cpu/cpu.cfs_period_us': '100000\n' })

test('a quota below one core counts as one core', () => {
  assert.equal(count('0::/\n', { 'cpu.max': '50000 100000\n' }), 1)
  assert.equal(count('3:cpu,cpuacct:/docker/a\n', version1(25_000)), 1)
})

test('the smallest quota of the enclosing groups holds', () => {
  assert.equal(count('0::/a/b\n', { 'a/cpu.max': '250000 100000\n', 'a/b/cpu.max': '800000 100000\n' }), 2)
})

test('without a quota all cores count', () => {
  assert.equal(count('0::/\n', { 'cpu.max': 'max 100000\n' }), 64)
  assert.equal(count('3:cpu,cpuacct:/\n', version1(-1)), 64)
  assert.equal(count('', {}), 64)
})
