import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pathProblem } from '../src/cli/path-problem.ts'

test('paths are refused in the words of ZooKeeper', () => {
  const problems = {
    '/': undefined,
    '/a/b.c/..d/ä': undefined,
    '': 'Path length must be > 0',
    a: 'Path must start with / character',
    '/a/': 'Path must not end with / character',
    '/a//b': 'Invalid path string "/a//b" caused by empty node name specified @3',
    '/a/./b': 'Invalid path string "/a/./b" caused by relative paths not allowed @3',
    '/a/..': 'Invalid path string "/a/.." caused by relative paths not allowed @4',
    '/a\u0001': 'Invalid path string "/a\u0001" caused by invalid character @2'
  }
  assert.deepEqual(Object.fromEntries(Object.keys(problems).map((path) => [path, pathProblem(path)])), problems)
})
