// A placeholder for a listener's handler. Listeners are bound before the components that handle their requests exist.
// Until then, a listener reads nothing, but its connections can still close.
import { assert } from '@odradek/base'
import type { FrameHandler, FrameResult, ReleaseFrame, ServerConnection, TimeRecorder } from '@odradek/transport'

export class HandlerSlot implements Required<FrameHandler> {
  #handler: Required<FrameHandler> | undefined

  fill(handler: Required<FrameHandler>): void {
    this.#handler = handler
  }

  onFrame(frame: Buffer, connection: ServerConnection, release: ReleaseFrame): FrameResult | Promise<FrameResult> {
    assert(this.#handler !== undefined, 'a listener has read a request before it was opened')
    return this.#handler.onFrame(frame, connection, release)
  }

  mayOverlap(frame: Buffer): boolean {
    return this.#handler?.mayOverlap(frame) === true
  }

  isParked(connection: ServerConnection): boolean {
    return this.#handler?.isParked(connection) === true
  }

  responseQueueTimes(frame: Buffer): TimeRecorder | undefined {
    return this.#handler?.responseQueueTimes(frame)
  }

  responseSendTimes(frame: Buffer): TimeRecorder | undefined {
    return this.#handler?.responseSendTimes(frame)
  }

  onClosing(connection: ServerConnection): void {
    this.#handler?.onClosing(connection)
  }

  onClosed(connection: ServerConnection): void {
    this.#handler?.onClosed(connection)
  }
}
