// Makes the next read of a topic come from the disk.
import { execFileSync } from 'node:child_process'
import type { BrokerProcess } from '../../test/support/brokers.ts'

/** GNU dd drops the pages of one file without special rights. Pages that are not written yet would stay. */
export function dropFromPageCache({ dataDir }: BrokerProcess, topic: string): void {
  execFileSync('sync')
  execFileSync('find', [
    dataDir,
    '-path',
    `*/${topic}-*/*.log`,
    '-exec',
    'dd',
    'if={}',
    'iflag=nocache',
    'count=0',
    'status=none',
    ';'
  ])
}
