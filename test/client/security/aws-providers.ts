// Makes AWS's package for credentials importable in this process, and keeps its search away from the machine's own
// credentials and from the metadata service of instances.
import { registerHooks } from 'node:module'
import { devNull } from 'node:os'
import { pathToFileURL } from 'node:url'
import { awsProvidersFolder } from '../../support/toolchains.ts'

for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
process.env.AWS_EC2_METADATA_DISABLED = 'true'
process.env.AWS_CONFIG_FILE = devNull
process.env.AWS_SHARED_CREDENTIALS_FILE = devNull

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === '@aws-sdk/credential-providers'
      ? next(specifier, { ...context, parentURL: `${pathToFileURL(awsProvidersFolder())}/` })
      : next(specifier, context)
})
