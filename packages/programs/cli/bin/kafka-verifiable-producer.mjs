#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-verifiable-producer.ts', import.meta.url))
