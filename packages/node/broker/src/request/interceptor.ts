// A hook between requests and their handlers. The test controls of startKafka use it to fail, delay and drop requests.
import type { FrameResult } from '@odradek/transport'

export interface InterceptedRequest {
  readonly apiKey: number
  readonly apiVersion: number
  readonly clientId: string
  readonly clientAddress: string
  readonly clientPort: number
  readonly localPort: number
  /** Calls the handler and returns its response. At most once. */
  proceed(): FrameResult | Promise<FrameResult>
  /** A response in which the whole request failed; closes the connection when the response has no field for that. */
  fail(errorCode: number): FrameResult
}

export interface RequestInterceptor {
  /** While true, no request overtakes another one of its connection. */
  readonly mayHold: boolean
  intercept(request: InterceptedRequest): FrameResult | Promise<FrameResult>
  /** Decides when the broker applies an image of the metadata. Images must be applied in order. */
  onImage?(apply: () => void): void
}
