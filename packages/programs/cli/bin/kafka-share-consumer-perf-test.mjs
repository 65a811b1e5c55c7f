#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-share-consumer-perf-test.ts', import.meta.url))
