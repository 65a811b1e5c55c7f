#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/connect-distributed.ts', import.meta.url), { isServer: true })
