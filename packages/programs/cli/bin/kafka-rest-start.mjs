#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-rest-start.ts', import.meta.url), { isServer: true })
