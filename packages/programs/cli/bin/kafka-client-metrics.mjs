#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-client-metrics.ts', import.meta.url))
