// The real servers that sinks are tested with are those of the example.
import { InstallError, type LocalServer } from '../../../../../examples/collaboration/servers/local-server.ts'

/** `skip` has the reason when the server cannot be installed; under CI=true that is an error. */
export async function serverOrSkip(
  start: () => Promise<LocalServer>
): Promise<{ server?: LocalServer; skip?: string }> {
  try {
    return { server: await start() }
  } catch (error) {
    if (!(error instanceof InstallError) || process.env.CI === 'true') throw error
    return { skip: error.message.split('\n')[0] }
  }
}
