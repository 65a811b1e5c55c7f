// Loaded before a forked program. Each message of the parent is answered with the longest turn of the event loop since
// the last one, in CPU time, scaled to a machine that is not slowed down by others.
const CALIBRATION_MS = 2.1

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

let lastMs = cpuMs()
let longestMs = 0

function endTurn(): void {
  longestMs = Math.max(longestMs, cpuMs() - lastMs)
  lastMs = cpuMs()
}

setInterval(endTurn, 1).unref()
process.on('message', (message) => {
  if (message !== 'take') return
  endTurn()
  let hash = 0
  for (let index = 0; index < 2_000_000; index++) hash = (Math.imul(hash, 31) + index) | 0
  const calibrationMs = cpuMs() - lastMs + (hash === 0.5 ? 1 : 0)
  process.send?.(longestMs / Math.max(1, calibrationMs / CALIBRATION_MS))
  longestMs = 0
  lastMs = cpuMs()
})
