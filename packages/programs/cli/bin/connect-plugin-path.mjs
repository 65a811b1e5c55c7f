#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/connect-plugin-path.ts', import.meta.url))
