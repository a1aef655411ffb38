// The view of the probabilistic types. They do not keep their items, so it shows their properties and answers queries.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { parseName, preview } from './bytes.js'
import { capitalize, formatCount } from './format.js'
import { Failure, Form, Table, useLoad } from './key-controls.js'
import { read } from './key-requests.js'
import { pairs } from './lists.js'

const MAX_LISTED_ITEMS = 1000 // TOPK.LIST cannot return a part of the list.
const PERCENTILES = [0, 1, 25, 50, 75, 90, 99, 99.9, 100]

// formatNumber formats a reply, which is null for the expansion rate of a filter that does not grow.
const formatNumber = text => /^\d+$/.test(text) ? formatCount(+text) :
  text == null || isNaN(text) ? '–' : String(+(+text).toPrecision(10))

async function topItems({ db, name }, { k }) {
  if (k > MAX_LISTED_ITEMS) return html`
    <p class="muted">The items are listed only if k is at most ${formatCount(MAX_LISTED_ITEMS)}.</p>`
  const items = pairs(await read(db, 'TOPK.LIST', name, 'WITHCOUNT'))
  const rows = items.map(([item, count]) => [preview(item), formatNumber(count)])
  return html`<${Table} columns=${['Item', 'Estimated count']} rows=${rows}/>`
}

async function percentiles({ db, name }) {
  const values = await read(db, 'TDIGEST.QUANTILE', name, ...PERCENTILES.map(percent => percent / 100))
  const rows = PERCENTILES.map((percent, i) => ['p' + percent, formatNumber(values[i])])
  return html`<${Table} columns=${['Percentile', 'Estimated value']} rows=${rows}/>`
}

const membership = found => +found ? 'is probably in the filter' : 'is not in the filter'

// SKETCHES describes each type.
//   info     is the command for its properties, from which summary makes any further table.
//   query    is the command that looks up an input, and answer turns its reply into the rest of a sentence.
//   add      is the command that adds an input, followed by the arguments that come after that input.
export const SKETCHES = {
  'MBbloom--': { label: 'Bloom filter', info: 'BF.INFO', add: ['BF.ADD'], query: 'BF.EXISTS', answer: membership },
  MBbloomCF: { label: 'cuckoo filter', info: 'CF.INFO', add: ['CF.ADD'], query: 'CF.EXISTS', answer: membership },
  'CMSk-TYPE': {
    label: 'count-min sketch', info: 'CMS.INFO', add: ['CMS.INCRBY', 1],
    query: 'CMS.QUERY', answer: ([count]) => `has a count of at most ${formatNumber(count)}`,
  },
  'TopK-TYPE': {
    label: 'top-k list', info: 'TOPK.INFO', add: ['TOPK.ADD'], summary: topItems,
    query: 'TOPK.QUERY', answer: ([found]) => +found ? 'is in the list' : 'is not in the list',
  },
  'TDIS-TYPE': {
    label: 't-digest', info: 'TDIGEST.INFO', add: ['TDIGEST.ADD'], summary: percentiles, input: 'Value',
    query: 'TDIGEST.CDF',
    answer: ([share]) => isNaN(share) ? 'has no rank in an empty digest' : `is at about p${+(100 * share).toFixed(2)}`,
  },
}

export function Sketch({ of: key, change }) {
  const { info, summary, query, answer, add: [addCommand, ...addArguments], input = 'Item' } = SKETCHES[key.type]
  const [item, setItem] = useState(null)
  const { data, error } = useLoad(async () => {
    const properties = pairs(await read(key.db, info, key.name))
    return {
      rows: properties.map(([property, value]) => [capitalize(property), formatNumber(value)]),
      summary: await summary?.(key, Object.fromEntries(properties)),
    }
  }, [key])
  const lookup = useLoad(async () =>
    item != null && `${preview(item)} ${answer(await read(key.db, query, key.name, item))}.`, [key, item])
  const add = text => change([[addCommand, key.name, parseName(text), ...addArguments]], [key.typeReply])
  return html`
    <${Form} fields=${{ [input]: '' }} action="Look up" submit=${text => setItem(parseName(text))} safe/>
    <p role="status">${lookup.data}</p>
    <${Failure} error=${error || lookup.error}/>
    <${Form} fields=${{ [input + ' to add']: '' }} action="Add" submit=${add}/>
    ${data && html`${data.summary}<${Table} columns=${['Property', 'Value']} rows=${data.rows}/>`}`
}
