// The query form of the Search screen, with its results and profile.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { database } from './state.js'
import { formatName, fromText, isTruncated, preview, toText, unescapeBytes } from './bytes.js'
import { Details, KeyLink } from './components.js'
import { capitalize, formatBytes, formatCount, formatMillis, plural } from './format.js'
import { STATUS_TOO_LARGE, read } from './key-requests.js'
import { pairs, toObject } from './lists.js'

const MAX_ROWS = 200 // of the results, and of each profile
const MAX_FIELDS = 50 // of a result
const NEW_DRAFT = { command: 'SEARCH', query: '*', options: 'DIALECT 2', profile: true }
const EXAMPLES = {
  SEARCH: 'SORTBY price LIMIT 10 10 PARAMS 2 name "two words"',
  AGGREGATE: 'GROUPBY 1 @kind REDUCE COUNT 0 AS count',
}
const COUNTED_OPTIONS = ['PARAMS', 'RETURN', 'INKEYS', 'INFIELDS', 'FIELDS', 'LOAD']
// These options add values after each key, in this order.
const ANNOTATIONS = { WITHSCORES: 'score', WITHPAYLOADS: 'payload', WITHSORTKEYS: 'sort key' }
const ARGUMENT = /"((?:\\.|[^"\\])*)"(?!\S)|'([^']*)'(?!\S)|\S+/g

// splitArguments returns byte strings. As in redis-cli, only double quotes allow escapes.
const splitArguments = line => [...line.matchAll(ARGUMENT)].map(([word, doubleQuoted, singleQuoted]) => {
  if (doubleQuoted != undefined) return unescapeBytes(doubleQuoted)
  if (singleQuoted == undefined && /^["']/.test(word)) throw new Error('The options have unbalanced quotes.')
  return fromText(singleQuoted ?? word)
})

// keywordsOf returns the options that determine the form of a reply, among others.
function keywordsOf(options) {
  const keywords = new Set()
  for (let i = 0; i < options.length; i++) {
    const keyword = options[i].toUpperCase(), count = +options[i + 1]
    keywords.add(keyword == 'RETURN' && count == 0 ? 'NOCONTENT' : keyword)
    if (COUNTED_OPTIONS.includes(keyword) && Number.isInteger(count) && count > 0) i += count + 1
  }
  return keywords
}

function parseSearch([total, ...values], keywords) {
  const names = Object.keys(ANNOTATIONS).filter(option => keywords.has(option)).map(option => ANNOTATIONS[option])
  const width = names.length + (keywords.has('NOCONTENT') ? 1 : 2)
  const rows = Array.from({ length: values.length / width }, (_, i) => {
    const [key, ...rest] = values.slice(i * width, (i + 1) * width)
    return { key, annotations: names.map((name, j) => [name, rest[j]]), fields: pairs(rest[names.length] ?? []) }
  })
  return { total: +total, summary: plural(+total, 'match', 'matches'), rows }
}

function parseAggregate(reply) {
  const rows = reply.filter(Array.isArray).map(row => ({ fields: pairs(row) }))
  return { total: rows.length, summary: plural(rows.length, 'row'), rows }
}

async function runQuery(index, draft) {
  const options = splitArguments(draft.options), keywords = keywordsOf(options)
  if (keywords.has('WITHCURSOR')) throw new Error('This screen cannot read a cursor. Use LIMIT instead.')
  const start = draft.profile ? ['FT.PROFILE', index, draft.command, 'QUERY'] : ['FT.' + draft.command, index]
  const reply = await read(0, ...start, fromText(draft.query), ...options)
  const [results, profile] = draft.profile ? reply : [reply]
  return { ...(draft.command == 'SEARCH' ? parseSearch(results, keywords) : parseAggregate(results)), profile }
}

function explainError({ message, cause }) {
  if (cause == STATUS_TOO_LARGE) return 'The query or its result is too large for the console. Try a lower LIMIT.'
  return /^NOPERM.*ft\.profile/i.test(message) ? message + '. Clear Profile to run the query without it.' : message
}

// DocumentLink also selects database 0, because indexes cover no other.
export const DocumentLink = ({ name }) => isTruncated(name) ? preview(name) : html`
  <span onClick=${() => { database.value = 0 }}><${KeyLink} name=${formatName(name)}/></span>`

// formatValue shows only the size of binary data, which is usually a vector.
function formatValue(value) {
  if (value == null) return '(nil)'
  if (Array.isArray(value)) return `[${value.slice(0, MAX_FIELDS).map(formatValue).join(', ')}${omitted(value)}]`
  const isBinary = !isTruncated(value) && (value.includes('\0') || toText(value) == null)
  return isBinary ? `(binary, ${formatBytes(value.length)})` : preview(value)
}

const omitted = list => list.length > MAX_FIELDS ? ` and ${formatCount(list.length - MAX_FIELDS)} more` : ''

const ResultRow = ({ row: { key, annotations, fields } }) => html`
  <tr>
    ${key != undefined && html`
      <td class="wrap">
        <${DocumentLink} name=${key}/>
        ${annotations.map(([name, value]) => html`<p class="muted">${name} ${formatValue(value)}</p>`)}
      </td>`}
    <td class="wrap mono">
      <${Details} rows=${fields.slice(0, MAX_FIELDS).map(field => field.map(formatValue))}/>
      <span class="muted">${key == undefined && !fields.length ? 'No fields; use LOAD.' : omitted(fields)}</span>
    </td>
  </tr>`

function Results({ result: { total, summary, rows } }) {
  const shown = rows.slice(0, MAX_ROWS)
  return html`
    <section id="results" class="spaced">
      <p role="status">
        <b>${summary}</b>
        ${shown.length < total && html`<span class="muted">, ${shown.length} shown. Use LIMIT to see others.</span>`}
      </p>
      <table class="key-table"><tbody>${shown.map(row => html`<${ResultRow} row=${row}/>`)}</tbody></table>
    </section>`
}

// stagesOf flattens a tree of clauses, or returns a single stage.
function stagesOf(description, depth = 0) {
  const stage = toObject(description ?? [])
  if (!stage.Type) return []
  const children = stage['Child iterators'] ?? [stage['Child iterator']]
  return [{ ...stage, depth }, ...Array.isArray(children) ? children.flatMap(child => stagesOf(child, depth + 1)) : []]
}

const formatOptional = (format, number) => number == undefined ? '' : format(+number)

function StageRow({ stage }) {
  const subject = stage.Term ?? stage.Field ?? stage['Query type']
  const count = stage['Results processed'] ?? stage['Number of reading operations']
  return html`
    <tr>
      <td class="wrap" style=${{ '--depth': stage.depth }}>
        ${stage.Type} ${subject && subject != stage.Type && html`<span class="mono muted">${preview(subject)}</span>`}
      </td>
      <td class="right">${formatOptional(formatCount, count)}</td>
      <td class="right">${formatOptional(formatMillis, stage.Time)}</td>
    </tr>`
}

function ProfileTable({ title, section }) {
  const stages = [section['Iterators profile'], ...section['Result processors profile'] ?? []].flatMap(s => stagesOf(s))
  if (!stages.length) return null
  const rows = [
    ...stages.slice(0, MAX_ROWS),
    stages.length > MAX_ROWS && { Type: plural(stages.length - MAX_ROWS, 'more stage') },
    section['Total profile time'] && { Type: 'Total', Time: section['Total profile time'] },
  ]
  return html`
    <table class="profile spaced">
      <thead><tr><th><b>${title}</b></th><th class="right">Count</th><th class="right">Time</th></tr></thead>
      <tbody>${rows.map(stage => stage && html`<${StageRow} stage=${stage}/>`)}</tbody>
    </table>`
}

const byNode = (a, b) => a['Shard ID'].localeCompare(b['Shard ID'], 'en', { numeric: true })

function Profile({ profile }) {
  const { Shards: nodes, Coordinator: coordinator } = toObject(profile)
  return html`
    ${nodes.map(toObject).sort(byNode).map(node => html`
      <${ProfileTable} title=${node['Shard ID'] ? 'Profile of ' + node['Shard ID'] : 'Profile'} section=${node}/>`)}
    <${ProfileTable} title="Profile of the coordinator" section=${toObject(coordinator)}/>`
}

// useDraft returns the form's content and a function that changes it. It survives navigation and reloads.
function useDraft(index) {
  const key = 'query ' + index
  const [draft, setDraft] = useState(() => JSON.parse(sessionStorage.getItem(key)) ?? NEW_DRAFT)
  return [draft, change => {
    const changed = { ...draft, ...change }
    setDraft(changed)
    sessionStorage.setItem(key, JSON.stringify(changed))
  }]
}

function submitOnEnter(event) {
  if (event.key != 'Enter' || event.shiftKey || event.isComposing) return
  event.preventDefault()
  event.target.form.requestSubmit()
}

function QueryForm({ index, running, onRun }) {
  const [draft, change] = useDraft(index)
  const submit = event => {
    event.preventDefault()
    if (!running) onRun(draft)
  }
  return html`
    <form id="query" onSubmit=${submit} autocomplete="off" autocapitalize="none" spellcheck=${false}>
      <span class="tabs">
        ${Object.keys(EXAMPLES).map(command => html`
          <button type="button" class=${command == draft.command ? 'active' : ''} onClick=${() => change({ command })}>
            ${capitalize(command.toLowerCase())}
          </button>`)}
      </span>
      <label>
        <span class="muted">Query, such as <code>shoes @kind:{trail} @price:[50 150]</code></span>
        <textarea name="query" class="mono" rows="2" value=${draft.query} onKeyDown=${submitOnEnter}
          onInput=${event => change({ query: event.target.value })}/>
      </label>
      <label>
        <span class="muted">Options, such as <code>${EXAMPLES[draft.command]}</code></span>
        <input name="options" class="mono" value=${draft.options}
          onInput=${event => change({ options: event.target.value })}/>
      </label>
      <div class="actions">
        <button class="button safe">${running ? 'Running…' : 'Run'}</button>
        <label>
          <input type="checkbox" checked=${draft.profile} onChange=${() => change({ profile: !draft.profile })}/>Profile
        </label>
      </div>
    </form>`
}

export function Query({ index }) {
  const [{ running, result, error }, setState] = useState({})
  const run = draft => {
    setState({ running: true })
    runQuery(index, draft).then(result => setState({ result }), error => setState({ error: explainError(error) }))
  }
  return html`
    <${QueryForm} index=${index} running=${running} onRun=${run}/>
    ${error && html`<p class="failure" role="alert">${error}</p>`}
    ${result && html`<${Results} result=${result}/>`}
    ${result?.profile && html`<${Profile} profile=${result.profile}/>`}`
}
