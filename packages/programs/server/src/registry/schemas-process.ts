// The child process of large-schemas.ts.
import { type Job, Jobs } from '@odradek/registry-server/jobs'
import { endWithParent } from '../services/supervisor.ts'

const jobs = new Jobs()
process.on('message', (job: Job) => void jobs.load(job.schemas[0].schemaType).then(() => process.send?.(jobs.run(job))))
endWithParent()
