#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/connect-internal-topics.ts', import.meta.url))
