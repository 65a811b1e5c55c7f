#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/schema-registry-start.ts', import.meta.url), { isServer: true })
