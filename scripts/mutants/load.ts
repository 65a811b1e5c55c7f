// Bugs in how a node shares its event loop among large requests, and in waits that can be aborted.
import type { Mutant } from './mutant.ts'

export const loadMutants: readonly Mutant[] = [
  {
    name: 'load: an abort listener finds its signal through `this`',
    breaks: 'every call accepts an abort signal',
    file: 'packages/world/src/waiting.ts',
    edits: [
      [
        '(): void => {\n    for (const callback of callbacks)',
        'function (this: AbortSignal) {\n    for (const callback of listeners.get(this)?.callbacks ?? [])'
      ]
    ],
    killedBy: {
      file: 'packages/world/test/waiting.test.ts',
      title: 'a signal that is built on an EventEmitter calls back its own waits'
    }
  },
  {
    name: 'load: reads share the permits of changes',
    breaks: "a read never waits for another request's controller",
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['const shared = new Permits()', 'const shared = this.#otherPermits']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'no read waits for the permits of requests that wait'
    }
  },
  {
    name: 'load: reads that wait share the permits of the others',
    breaks: "a read never waits for another request's controller",
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['set(apiKey, new Permits())', 'set(apiKey, shared)']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'no read waits for the permits of requests that wait'
    }
  },
  {
    name: 'load: Metadata keeps its permit while a topic is created',
    breaks: "a read never waits for another request's controller",
    file: 'packages/broker/src/handlers/03-metadata.ts',
    edits: [['.withoutPermit(created)', '.withoutPermit(Promise.resolve()).then(() => created)']],
    killedBy: {
      file: 'packages/broker/test/handlers/large-cluster.slow.test.ts',
      title: 'large reads that wait for the creation of a topic'
    }
  },
  {
    name: 'load: FindCoordinator keeps its permit while its topic is created',
    breaks: "a read never waits for another request's controller",
    file: 'packages/broker/src/handlers/10-find-coordinator.ts',
    edits: [['await context.withoutPermit(errors)', '']],
    killedBy: {
      file: 'packages/broker/test/handlers/large-cluster.slow.test.ts',
      title: 'large reads that wait for the creation of a topic'
    }
  },
  {
    name: 'load: a read continues without a permit',
    breaks: 'a bounded heap',
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['await wait\n      release = await this.#admit(request)', 'await wait']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'a read that has waited without its permit needs one again'
    }
  },
  {
    name: 'load: queued reads ignore the memory for responses',
    breaks: 'bounded memory for responses',
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['memory()?.isFull !== true', 'true']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'queued reads wait while their responses are not read'
    }
  },
  {
    name: 'load: reads queue for memory behind slow consumers',
    breaks: 'no large request starves',
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['requestReserve(holder)', 'requestRoom(holder)']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'reads use the reserve of memory that waiting consumers leave'
    }
  },
  {
    name: 'load: a request that ends wastes the rest of its slice',
    breaks: 'no large request starves',
    file: 'packages/broker/src/request/slice-lane.ts',
    edits: [['if (hasTimeLeft)', 'if (false)']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'short large requests share a turn'
    }
  },
  {
    name: 'load: the slice of large responses does not grow with the load',
    breaks: 'no large request starves',
    file: 'packages/broker/src/request/slice-lane.ts',
    edits: [['Math.max(earnedMs, LOOP.turnMs)', 'LOOP.turnMs']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'beside full load, hundreds of large responses'
    }
  },
  {
    name: 'load: the slice of large responses has no limit',
    breaks: 'a bounded turn',
    file: 'packages/broker/src/request/large-requests.ts',
    edits: [['sliceMsMax: LOOP.responseMsMax', 'sliceMsMax: Infinity']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'beside full load, hundreds of large responses'
    }
  },
  {
    name: 'load: a huge response never goes to the back',
    breaks: 'no large request starves',
    file: 'packages/broker/src/request/slice-lane.ts',
    edits: [[' && !this.#hasWholeSlice', '']],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'a huge response does not hold up the next request'
    }
  },
  {
    name: 'load: the work of others makes large requests rest',
    breaks: 'no large request starves',
    file: 'packages/world/src/scheduler.ts',
    edits: [
      [
        'const { rests, servedMs } = lane',
        'const { rests } = lane\n    const servedMs = this.#clock.monotonicMs() - lane.beganMs'
      ]
    ],
    killedBy: {
      file: 'packages/broker/test/request/large-requests.test.ts',
      title: 'short large requests share a turn'
    }
  },
  {
    name: 'load: a stalled consumer loses its large send buffer to another',
    breaks: 'stalled consumers hold a bounded amount of kernel memory',
    file: 'packages/world/src/node/tuning/send-buffers.ts',
    edits: [['?.queuedBytes === 0', ' !== undefined']],
    killedBy: {
      file: 'packages/world/test/node/tuning/send-buffers.test.ts',
      title: 'stalled consumers keep a limited number'
    }
  },
  {
    name: 'load: a large send buffer stays locked',
    breaks: 'the kernel can adapt every send buffer',
    file: 'packages/world/src/node/tuning/send-buffers.ts',
    edits: [["bytes / 2)\n  calls.setSocketOption(descriptor, 'bufferLock', 0)", 'bytes / 2)']],
    killedBy: { file: 'packages/world/test/node/tuning/send-buffers.test.ts', title: 'a full buffer grows once' }
  },
  {
    name: 'load: a low-water mark ignores the incomplete TLS record',
    breaks: 'the last byte of a request wakes the event loop',
    file: 'packages/world/src/node/tuning/low-water.ts',
    edits: [['isTls ? TLS_RECORD_BYTES_MAX : 0', '0']],
    killedBy: { file: 'packages/world/test/node/tuning/low-water.test.ts', title: 'the last byte of a frame wakes' }
  },
  {
    name: 'load: a low-water mark does not expire',
    breaks: 'a request completes on any kernel',
    file: 'packages/world/src/node/tuning/low-water.ts',
    edits: [['      socket.setMark(NO_MARK)\n', '']],
    killedBy: { file: 'packages/world/test/node/tuning/low-water.test.ts', title: 'a mark expires' }
  },
  {
    name: 'load: a server ignores the switch of the socket tuning',
    breaks: 'an operator can turn the tuning off',
    file: 'packages/server/src/run-server.ts',
    edits: [["config.get('odradek.socket.tuning.enable')", 'true']],
    killedBy: { file: 'packages/server/test/run-server.test.ts', title: 'the socket tuning and its metric follow' }
  },
  {
    name: 'load: a connection does not report its missing bytes',
    breaks: 'a large frame takes few wake-ups',
    file: 'packages/transport/src/server-connection.ts',
    edits: [['() => this.#reader.missingBytes', '() => 0']],
    killedBy: {
      file: 'packages/transport/test/server-connection.test.ts',
      title: 'how many bytes the current frame lacks'
    }
  },
  {
    name: 'load: a closed socket keeps its large send buffer',
    breaks: 'large send buffers are reused',
    file: 'packages/world/src/node/socket.ts',
    edits: [['      sendBuffers.release(this)\n', '']],
    killedBy: {
      file: 'packages/world/test/node/zero-copy.test.ts',
      title: 'a closed socket leaves its large send buffer'
    }
  }
]
