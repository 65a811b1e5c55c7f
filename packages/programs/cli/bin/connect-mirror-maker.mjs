#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/connect-mirror-maker.ts', import.meta.url))
