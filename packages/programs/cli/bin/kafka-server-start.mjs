#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/kafka-server-start.ts', import.meta.url), { isServer: true })
