// The view of a suggestion dictionary. No command pages through one, so it shows the best completions of a prefix.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { parseName, preview } from './bytes.js'
import { Failure, Form, Table, useLoad } from './key-controls.js'
import { confirmEdit, read, withShrinkingCount } from './key-requests.js'

const MAX_COMPLETIONS = 20

export const SUGGESTIONS = { label: 'suggestion dictionary', sizeCommand: 'FT.SUGLEN', unit: ['suggestion'] }

// formatScore omits the digits that a 32-bit float does not have.
const formatScore = text => isNaN(text) ? text : String(+(+text).toPrecision(7))

async function completions({ db, name }, prefix, count) {
  const found = await read(db, 'FT.SUGGET', name, prefix, 'WITHSCORES', 'WITHPAYLOADS', 'MAX', count), rows = []
  while (found.length) {
    const [text, score, payload] = found.splice(0, 3)
    rows.push([preview(text), formatScore(score), payload ? preview(payload) : ''])
  }
  return rows
}

export function Suggestions({ of: key, change }) {
  const [prefix, setPrefix] = useState('')
  const { data, error } = useLoad(() =>
    withShrinkingCount(MAX_COMPLETIONS, count => completions(key, prefix, count)), [key, prefix])
  const set = (text, score) => {
    if (!text || !+score) throw new Error('A suggestion needs a text, and a score other than 0.')
    return change([['FT.SUGADD', key.name, parseName(text), score.trim()]], [key.typeReply])
  }
  const remove = async text => {
    if (!await confirmEdit({
      title: `Delete the suggestion ${preview(parseName(text))} of ${preview(key.name)}?`,
      action: 'Delete suggestion', detail: 'This cannot be undone. The key is deleted with its last suggestion.',
    })) return
    const [removed] = await change([['FT.SUGDEL', key.name, parseName(text)]], [key.typeReply])
    if (removed == '0') throw new Error('Not deleted: there is no such suggestion.')
  }
  return html`
    <${Form} fields=${{ Prefix: '' }} action="Complete" submit=${text => setPrefix(parseName(text))} safe/>
    <${Failure} error=${error}/>
    <p class="muted">The list has up to ${MAX_COMPLETIONS} of the best completions.</p>
    ${data && html`<${Table} columns=${['Suggestion', 'Score for this prefix', 'Payload']} rows=${data}/>`}
    <${Form} fields=${{ 'Suggestion to set': '', Score: '1' }} action="Set" submit=${set}/>
    <${Form} fields=${{ 'Suggestion to delete': '' }} action="Delete suggestion…" submit=${remove}/>`
}
