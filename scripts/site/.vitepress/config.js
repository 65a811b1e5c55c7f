import { defineConfig } from 'vitepress'
import { search } from './search.js'
import { sidebar } from './sidebar.js'

/** The pages are written for GitHub, so nothing in them is a Vue template. */
function renderAsOnGitHub(md) {
  const { fence, code_inline: inlineCode } = md.renderer.rules
  md.core.ruler.before('block', 'generator-comment', (state) => {
    state.src = state.src.replace(/^<!--.*-->\n/, '')
  })
  md.renderer.rules.code_inline = (...args) => inlineCode(...args).replace('<code', '<code v-pre')
  md.renderer.rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === 'mermaid'
      ? `<Diagram source="${md.utils.escapeHtml(tokens[index].content)}" />`
      : fence(tokens, index, ...rest)
}

const gitHubAnchor = (title) =>
  title
    .toLowerCase()
    .replace(/[^\p{L}\p{N}_ -]/gu, '')
    .replaceAll(' ', '-')

export default defineConfig({
  title: 'Odradek',
  description: 'Apache Kafka in TypeScript',
  srcDir: '.cache/pages',
  cacheDir: '.cache/vite',
  ignoreDeadLinks: 'localhostLinks',
  // The search index is one large chunk.
  vite: { build: { chunkSizeWarningLimit: 4000 } },
  markdown: { html: false, attrs: { disable: true }, anchor: { slugify: gitHubAnchor }, config: renderAsOnGitHub },
  themeConfig: {
    // A link with a target bypasses the router, which knows only Markdown pages.
    nav: [
      { text: 'Manual', link: '/docs/README' },
      { text: 'API', link: '/api/', target: '_self' },
      { text: 'Playground', link: '/playground.html', target: '_self' }
    ],
    outline: [2, 3],
    search,
    sidebar
  }
})
