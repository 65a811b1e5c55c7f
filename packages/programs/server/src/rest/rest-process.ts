// The process of a node's HTTP service (see served-by-child.ts). It holds streams and consumers, so it runs until the
// node stops.
import { serveParent } from '../services/serve-parent.ts'
import { createRestServer, type RestServerOptions } from './server.ts'

serveParent((options: RestServerOptions, _onIdle, currentKeys) => {
  const created = createRestServer(options, currentKeys)
  return {
    take(socket) {
      socket.pause()
      void created.then((server) => server.take(socket))
    },
    close: () => created.then((server) => server.close())
  }
})
