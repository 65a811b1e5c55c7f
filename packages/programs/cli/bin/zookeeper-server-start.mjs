#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/zookeeper/zookeeper-server-start.ts', import.meta.url), { isServer: true })
