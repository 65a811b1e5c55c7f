// Loaded into a node with --import. After each fdatasync, appends the file's path and the size that it had before the
// sync to the file SYNCS_FILE, so that a test can discard what a power cut could have lost. A journal needs no entry,
// because each of its writes is durable.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { fdatasync } = fs

Reflect.set(fs, 'fdatasync', (fd: number, done: fs.NoParamCallback) => {
  const line = JSON.stringify([fs.readlinkSync(`/proc/self/fd/${fd}`), fs.fstatSync(fd).size])
  fdatasync(fd, (error) => {
    if (error === null) fs.appendFileSync(String(process.env.SYNCS_FILE), `${line}\n`)
    done(error)
  })
})
syncBuiltinESMExports()
