// The Search screen: the list of indexes, and the page of an index. The list comes with the view, because FT._LIST
// locks all keys and so must not be polled.
import { useEffect, useState } from 'preact/hooks'
import { html } from './html.js'
import { outage, screenArgument, sleep, view } from './state.js'
import { formatName, fromText, preview } from './bytes.js'
import { PrefillButton } from './command-line.js'
import { Details, ProgressBar, ScreenHeader } from './components.js'
import { formatBytes, formatCount, plural } from './format.js'
import { read } from './key-requests.js'
import { sumOf, toObject } from './lists.js'
import { DocumentLink, Query } from './search-query.js'

const REFRESH_MILLIS = 2000
const EXAMPLE = 'FT.CREATE products PREFIX 1 product: SCHEMA name TEXT price NUMERIC'
const FIRST_FIELD_OPTION = 6 // In FT.INFO, the options of a field follow its path, name and type.
const VECTOR_PARAMETER = / ([a-z_]{2,}|M) /g

// The view and the URL identify an index by a label, which is its escaped name. Of a long name, it has only the start
// and a hash. See stats.IndexName.
const SHORTENED = /^(.{100})\.{3}[\da-f]{16}$/s
const unescapeLabel = label => fromText(label).replaceAll('+', ' ')
  .replace(/%([\dA-F]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)))
const titleOf = label => formatName(unescapeLabel(label))

async function nameOf(label) {
  const name = unescapeLabel(label), start = name.match(SHORTENED)?.[1]
  if (!start) return name
  const matches = (await read(0, 'FT._LIST')).filter(other => other != start && other.startsWith?.(start))
  if (matches.length != 1) throw new Error(`${matches.length} index names have this prefix. Use the command line.`)
  return matches[0]
}

const formatProgress = fraction => fraction < 1 ? `Indexing, ${Math.floor(100 * fraction)}%` : 'Ready'

const IndexTable = ({ indexes }) => html`
  <table id="indexes">
    <thead>
      <tr><th><b>Index</b></th><th class="right">Documents</th><th class="right wide-only">Memory</th>
        <th class="right">Failures</th><th>State</th></tr>
    </thead>
    <tbody>
      ${indexes.map(({ name, documents, bytes, failures, progress }) => html`
        <tr key=${name}>
          <td>
            <a class="mono key-link" href=${'#search/' + encodeURIComponent(name)}>${titleOf(name)}</a>
          </td>
          <td class="right">${formatCount(documents)}</td>
          <td class="right wide-only">${formatBytes(bytes)}</td>
          <td class=${failures ? 'right text-warn' : 'right muted'}>${formatCount(failures)}</td>
          <td class="wrap">
            ${formatProgress(progress)}${progress < 1 && html`<${ProgressBar} fraction=${progress}/>`}
          </td>
        </tr>`)}
    </tbody>
  </table>`

function IndexList() {
  const { indexes, nodes } = view.value
  const create = html`<${PrefillButton} command=${indexes ? 'FT.CREATE ' : EXAMPLE}>Create an index…<//>`
  if (indexes) {
    const size = `${plural(sumOf(indexes, 'documents'), 'document')} in ${formatBytes(sumOf(indexes, 'bytes'))}`
    return html`
      <${ScreenHeader} summary=${`${plural(indexes.length, 'index', 'indexes')}, with ${size}.`}
        hint="Open an index to see its schema and to query it">${create}<//>
      <${IndexTable} indexes=${indexes}/>`
  }
  if (outage.value || nodes.every(node => node.age < 0)) {
    return html`<${ScreenHeader} summary="No node has reported a search index."/>`
  }
  return html`
    <${ScreenHeader} summary="There are no search indexes.">${create}<//>
    <p>An index finds hashes or JSON documents by their text, tags, numbers, positions, shapes or vectors:</p>
    <p class="padded"><code>${EXAMPLE}</code></p>`
}

// useIndex polls FT.INFO, and returns {name, info, error}. An error leaves the last info in place. A denied request is
// not repeated, because it would fill the ACL log.
function useIndex(label) {
  const [state, setState] = useState({})
  useEffect(() => {
    let active = true
    const update = change => setState(previous => ({ ...previous, ...change }))
    const fail = ({ message }) => {
      update({ error: message })
      active &&= !message.startsWith('NOPERM')
    }
    nameOf(label).then(async name => {
      update({ name })
      while (active) {
        await read(0, 'FT.INFO', name).then(reply => update({ info: toObject(reply), error: '' }), fail)
        await sleep(REFRESH_MILLIS)
      }
    }, fail)
    return () => { active = false }
  }, [])
  return state
}

function Definition({ info }) {
  const definition = toObject(info.index_definition)
  return html`
    <h3>Definition</h3>
    <${Details} rows=${[
      ['Documents', definition.key_type == 'JSON' ? 'JSON' : 'Hashes'],
      ['Prefixes', definition.prefixes.includes('') ? 'All keys' : definition.prefixes.map(preview).join(', ')],
      ['Filter', definition.filter && preview(definition.filter)],
      ['Language', definition.default_language],
      ['Options', info.index_options.join(' ')],
    ]}/>`
}

function FieldRow({ description }) {
  const { identifier, attribute, type } = toObject(description)
  const options = description.slice(FIRST_FIELD_OPTION).map(preview).join(' ')
  return html`
    <tr>
      <td class="wrap mono">
        ${preview(attribute)}${identifier != attribute && html`<p class="muted">from ${preview(identifier)}</p>`}
      </td>
      <td>${type}</td>
      <td class="wrap muted">${options.replace(VECTOR_PARAMETER, ', $1 ')}</td>
    </tr>`
}

const Schema = ({ info }) => html`
  <table id="schema" class="key-table">
    <thead><tr><th><b>Field</b></th><th>Type</th><th>Options</th></tr></thead>
    <tbody>${info.attributes.map(description => html`<${FieldRow} description=${description}/>`)}</tbody>
  </table>`

const failuresOf = subject => +toObject(subject['Index Errors'])['indexing failures']

function Failures({ info }) {
  if (!failuresOf(info)) return html`<p id="failures" class="muted spaced">No document has failed to be indexed.</p>`
  const errors = toObject(info['Index Errors']), fields = info['field statistics'].map(toObject).filter(failuresOf)
  return html`
    <section id="failures" class="spaced">
      <h3 class="text-warn">${plural(failuresOf(info), 'indexing failure')}</h3>
      <p class="muted">Searches omit a document until its invalid value is corrected.</p>
      <${Details} rows=${[
        ['Fields', fields.map(field => `${preview(field.attribute)} (${formatCount(failuresOf(field))})`).join(', ')],
        ['Last key', html`<${DocumentLink} name=${errors['last indexing error key']}/>`],
        ['Last error', preview(errors['last indexing error'])],
      ]}/>
    </section>`
}

// IndexPage keeps its query form whatever happens to FT.INFO, so that the user can go on typing.
function IndexPage({ label }) {
  const { name, info, error } = useIndex(label), title = titleOf(label)
  const bytes = view.value.indexes?.find(index => index.name == label)?.bytes, isCurrent = info && !error
  const size = isCurrent && plural(+info.num_docs, 'document') + (bytes ? ' in ' + formatBytes(bytes) : '')
  return html`
    <div id="index">
      <${ScreenHeader} summary=${size ? `${title} has ${size}.` : title}
          hint=${isCurrent && formatProgress(+info.percent_indexed)}>
        <a class="button safe" href="#search">All indexes</a>
      <//>
      ${error && html`<p class="failure" role="alert">The index cannot be read: ${error}</p>`}
      <div class="columns key-columns">
        <div>${name != undefined && html`<${Query} index=${name}/>`}</div>
        ${info && html`<div><${Definition} info=${info}/><${Schema} info=${info}/><${Failures} info=${info}/></div>`}
      </div>
    </div>`
}

export const Search = () => screenArgument.value ?
  html`<${IndexPage} key=${screenArgument.value} label=${screenArgument.value}/>` : html`<${IndexList}/>`
