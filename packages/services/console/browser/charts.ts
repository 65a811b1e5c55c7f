// Shows the time and the value of a chart under the pointer.
import { all, h } from './dom.ts'
import { localTime } from './times.ts'

export function prepareCharts(root: ParentNode): void {
  for (const plot of all('.plot', root)) {
    const values = (plot.dataset.values as string).split(';')
    const svg = plot.querySelector('svg') as SVGElement
    const label = h('span')
    const cursor = h('div', { className: 'cursor', hidden: true }, label)
    plot.append(cursor)
    svg.addEventListener('pointermove', ({ clientX }) => {
      const { left, width } = svg.getBoundingClientRect()
      const last = values.length - 1
      const index = Math.max(0, Math.min(last, Math.round(((clientX - left) / width) * last)))
      const time = localTime(Number(plot.dataset.end) - (last - index) * 60_000).slice(11, 16)
      label.textContent = `${time}  ${values[index] || 'unknown'}`
      cursor.style.left = `${left - plot.getBoundingClientRect().left + (index / last) * width}px`
      cursor.classList.toggle('right', index > last / 2)
      cursor.hidden = false
    })
    svg.addEventListener('pointerleave', () => {
      cursor.hidden = true
    })
  }
}
