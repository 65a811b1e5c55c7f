#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/kafka-storage.ts', import.meta.url))
