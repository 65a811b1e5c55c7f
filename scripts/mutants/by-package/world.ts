// Mutants of packages/foundation/world.
import type { Mutant } from '../mutant.ts'

export const worldMutants: readonly Mutant[] = [
  {
    name: 'REST proxy: the connection closes before a large body is sent',
    breaks: 'a clear error at a limit',
    file: 'packages/foundation/world/src/node/http-server.ts',
    edits: [['await discardRest(request)', '']],
    killedBy: {
      file: 'packages/foundation/world/test/node/http-server.test.ts',
      title: 'a client that sends a whole body before it reads gets the status 413'
    }
  },
  {
    name: 'a forwarded copy of Ctrl-C interrupts the shutdown',
    breaks: 'a graceful shutdown commits and leaves the group',
    file: 'packages/foundation/world/src/node/signals.ts',
    edits: [["    state = 'stopping'", "    state = 'interruptible'"]],
    killedBy: { file: 'packages/libraries/client/test/on-shutdown.test.ts', title: 'starts one shutdown' }
  },
  {
    name: 'load: a closed socket keeps its large send buffer',
    breaks: 'large send buffers are reused',
    file: 'packages/foundation/world/src/node/socket.ts',
    edits: [['      sendBuffers.release(this)\n', '']],
    killedBy: {
      file: 'packages/foundation/world/test/node/zero-copy.test.ts',
      title: 'a closed socket leaves its large send buffer'
    }
  },
  {
    name: 'access: a required certificate may be missing',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/world/src/node/tls/tls-server.ts',
    edits: [["clientAuth === 'required'", 'false']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/tls.slow.test.ts',
      title: 'with required certificates accepts only those of its authority'
    }
  },
  {
    name: 'access: a certificate of any authority is accepted',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/world/src/node/tls/tls-server.ts',
    edits: [['secured.authorized ?', 'true ?']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/tls.slow.test.ts',
      title: 'with required certificates accepts only those of its authority'
    }
  },
  {
    name: 'access: a client trusts any server',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/world/src/node/tls/tls.ts',
    edits: [['rejectUnauthorized ?? true', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/authentication/tls.slow.test.ts',
      title: 'serves clients that trust its authority, encrypted, and is refused by those that do not'
    }
  },
  {
    name: 'access: a client ignores the host name',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/world/src/node/tls/tls.ts',
    edits: [['checksHostName ? tls.checkServerIdentity', 'false ? tls.checkServerIdentity']],
    killedBy: {
      file: 'packages/foundation/world/test/node/tls.test.ts',
      title: 'refuses untrusted authorities, and wrong host names unless the check is disabled'
    }
  },
  {
    name: 'load: a low-water mark ignores the incomplete TLS record',
    breaks: 'the last byte of a request wakes the event loop',
    file: 'packages/foundation/world/src/node/tuning/low-water.ts',
    edits: [['isTls ? TLS_RECORD_BYTES_MAX : 0', '0']],
    killedBy: {
      file: 'packages/foundation/world/test/node/tuning/low-water.test.ts',
      title: 'the last byte of a frame wakes'
    }
  },
  {
    name: 'load: a low-water mark does not expire',
    breaks: 'a request completes on any kernel',
    file: 'packages/foundation/world/src/node/tuning/low-water.ts',
    edits: [['      socket.setMark(NO_MARK)\n', '']],
    killedBy: { file: 'packages/foundation/world/test/node/tuning/low-water.test.ts', title: 'a mark expires' }
  },
  {
    name: 'load: a stalled consumer loses its large send buffer to another',
    breaks: 'stalled consumers hold a bounded amount of kernel memory',
    file: 'packages/foundation/world/src/node/tuning/send-buffers.ts',
    edits: [['?.queuedBytes === 0', ' !== undefined']],
    killedBy: {
      file: 'packages/foundation/world/test/node/tuning/send-buffers.test.ts',
      title: 'stalled consumers keep a limited number'
    }
  },
  {
    name: 'load: a large send buffer stays locked',
    breaks: 'the kernel can adapt every send buffer',
    file: 'packages/foundation/world/src/node/tuning/send-buffers.ts',
    edits: [["bytes / 2)\n  calls.setSocketOption(descriptor, 'bufferLock', 0)", 'bytes / 2)']],
    killedBy: {
      file: 'packages/foundation/world/test/node/tuning/send-buffers.test.ts',
      title: 'a full buffer grows once'
    }
  },
  {
    name: 'load: the work of others makes large requests rest',
    breaks: 'no large request starves',
    file: 'packages/foundation/world/src/scheduler.ts',
    edits: [
      [
        'const { rests, servedMs } = lane',
        'const { rests } = lane\n    const servedMs = this.#clock.monotonicMs() - lane.beganMs'
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/request/large-requests.test.ts',
      title: 'short large requests share a turn'
    }
  },
  {
    name: 'stalls: busy background threads count as a blocked event loop',
    breaks: 'an outage fires its alert, and a healthy system none',
    file: 'packages/foundation/world/src/stall-watch.ts',
    edits: [['this.#base.clock.monotonicMs() - beforeMs', 'Infinity']],
    killedBy: {
      file: 'packages/foundation/world/test/stall-watch.test.ts',
      title: 'a busy node with short turns are not reported'
    }
  },
  {
    name: 'load: an abort listener finds its signal through `this`',
    breaks: 'every call accepts an abort signal',
    file: 'packages/foundation/world/src/waiting.ts',
    edits: [
      [
        '(): void => {\n    for (const callback of callbacks)',
        'function (this: AbortSignal) {\n    for (const callback of listeners.get(this)?.callbacks ?? [])'
      ]
    ],
    killedBy: {
      file: 'packages/foundation/world/test/waiting.test.ts',
      title: 'a signal that is built on an EventEmitter calls back its own waits'
    }
  }
]
