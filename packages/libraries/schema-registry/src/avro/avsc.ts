// Loads avsc, a CommonJS package that requires Node's built-in modules. In an ES module bundle, esbuild passes those
// calls to a global `require`, which Node does not have. Imports run in order, so one exists only while avsc loads.
import './temporary-require.ts'
import avsc from 'avsc'
import { removeTemporaryRequire } from './temporary-require.ts'

removeTemporaryRequire()

export { avsc }
