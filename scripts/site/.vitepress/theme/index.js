import mermaidUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { useData } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import { h, onMounted, ref, watch } from 'vue'
import './style.css'

/** Keeps the diagrams short, and readable at a phone's width. */
const LAYOUT = {
  flowchart: { wrappingWidth: 280, nodeSpacing: 30 },
  sequence: { width: 90, actorMargin: 12, diagramMarginX: 0, mirrorActors: false }
}

let loaded
let drawings = 0

/** Mermaid is large, so only a page with a diagram loads it. */
async function draw(source, isDark) {
  loaded ??= new Promise((onload, onerror) =>
    document.head.append(Object.assign(document.createElement('script'), { src: mermaidUrl, onload, onerror }))
  )
  await loaded
  window.mermaid.initialize({ startOnLoad: false, theme: isDark ? 'dark' : 'default', ...LAYOUT })
  return (await window.mermaid.render(`diagram-${drawings++}`, source)).svg
}

const Diagram = {
  props: ['source'],
  setup(props) {
    const { isDark } = useData()
    const svg = ref('')
    const redraw = async () => {
      svg.value = await draw(props.source, isDark.value)
    }
    onMounted(redraw)
    watch(isDark, redraw)
    return () => h('div', { class: 'diagram', innerHTML: svg.value })
  }
}

export default { extends: DefaultTheme, enhanceApp: ({ app }) => app.component('Diagram', Diagram) }
