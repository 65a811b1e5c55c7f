// The manual's search. test/house/site.e2e.ts has queries with their expected pages.
// VitePress sends the functions of a query to the browser as text, so they cannot refer to anything outside themselves.
import { summaries } from './sidebar.js'

/** Lets "retry" find "retries", and "upgrade" find "upgrading". */
const processTerm = (term) =>
  term
    .toLowerCase()
    .replace(/^(an?|the|to|of|in|how|do|i|my)$/, '')
    .replace(/ie[sd]$/, 'y')
    .replace(/(?<=\w\w[^s])s$/, '')
    .replace(/(?<=\w{3})(ing|ed|e)$/, '')

/** The products' pages come first, then the reference, then the pages for contributors and the changes of releases. */
const boostDocument = (id) => {
  if (/^\/docs\/(?!reference\/|internals\/|README)/.test(id)) return 2
  return /reference\/|README|COMPATIBILITY|performance\.html/.test(id) ? 1 : 0.3
}

/** The first section of a page is also found by the page's line in its folder's list. */
function extractField(section, field) {
  if (field !== 'summary') return section[field]
  return section.titles.length === 0 ? summaries.get(section.id.replace(/\.html.*/, '.md')) : undefined
}

export const search = {
  provider: 'local',
  options: {
    miniSearch: {
      options: { fields: ['title', 'titles', 'summary', 'text'], extractField, processTerm },
      searchOptions: {
        boost: { title: 4, summary: 4, text: 2, titles: 1 },
        boostDocument,
        // A short word with one letter changed is another word: "acl" and "all".
        fuzzy: (term) => term.length > 5 && 0.2
      }
    },
    // The home page is a copy of the README.
    _render: (source, env, md) => (env.relativePath === 'index.md' ? '' : md.render(source, env))
  }
}
