// How to page through, show and edit each type of collection.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { fromText, isTruncated, preview } from './bytes.js'
import { formatCount, formatTimeOrDate } from './format.js'
import { Failure, Form, LinkButton, Table, Value, formatTTL, useLoad } from './key-controls.js'
import { confirmEdit, read, readReplies, valueOf } from './key-requests.js'
import { pairs } from './lists.js'
import { isGzip } from './value-formats.js'

const MAX_ARRAY_INDEX = '18446744073709551614'
const MAX_SEARCH_STEPS = 20 // calls of a SCAN command for one page
const SEARCH_COUNT_FACTOR = 10 // how many more elements a step examines if there is a pattern
const MAX_SMALL_VALUE = 1024 // bytes
const MAX_SHOWN_FIELDS = 100 // of one stream entry
const MAX_SHOWN_COMPONENTS = 64 // of one vector
const NEIGHBORS = 10
const QUANTIZATIONS = { int8: 'Q8', f32: 'NOQUANT', bin: 'BIN' }

// scanPage runs a SCAN command until it has found something, but only MAX_SEARCH_STEPS times.
async function scanPage(command, { db, name }, { cursor, pattern, count }) {
  const options = pattern ? ['MATCH', pattern, 'COUNT', SEARCH_COUNT_FACTOR * count] : ['COUNT', count]
  for (let step = 1; ; step++) {
    const [next, found] = await read(db, command, name, cursor || '0', ...options)
    if (next == '0' || found.length || step == MAX_SEARCH_STEPS) return [found, next == '0' ? null : next]
    cursor = next
  }
}

// rankPage reads a page of a range command that takes ranks. width is the number of strings for each element.
async function rankPage({ db, name, size }, { cursor, count }, width, command, ...options) {
  if (!/^\d*$/.test(cursor)) throw new Error('The index must be a whole number, starting at 0.')
  const found = await read(db, command, name, +cursor, +cursor + count - 1, ...options)
  return [found, found.length == width * count && +cursor + count != size ? String(+cursor + count) : null]
}

// addColumn adds a cell to each row. load receives the names of the rows, and returns a text for each of them. If it
// fails, for example for lack of a permission, the column shows the error and the rest of the page remains usable.
async function addColumn(rows, load) {
  const named = rows.filter(row => !isTruncated(row.id))
  const cells = named.length ? await load(named.map(row => row.id)).catch(error => named.map(() => error.message)) : []
  rows.forEach(row => row.cells.push(isTruncated(row.id) ? '' : cells.shift()))
  return rows
}

const toRows = list => list.map(([id, ...values]) => ({ id, cells: values.map(preview) }))

async function memberPage(key, page) {
  const [found, next] = await (page.pattern ? scanPage('ZSCAN', key, page) :
    rankPage(key, page, 2, 'ZRANGE', 'WITHSCORES'))
  return [toRows(pairs(found)), next]
}

// parseTTL returns a number of seconds, or null for no TTL. It refuses 0, which would delete the data at once.
function parseTTL(text) {
  if (!/^([1-9]\d*)?$/.test(text.trim())) throw new Error('The TTL must be a positive number of seconds, or empty.')
  return text.trim() || null
}

// TTLForm changes the TTL of subject, which is millis now. It passes the new number of seconds, or null, to save.
export function TTLForm({ subject, millis, save, onCancel }) {
  const submit = async text => {
    const seconds = parseTTL(text), shortens = seconds && !(millis >= 0 && seconds * 1000 >= millis)
    if (shortens && !await confirmEdit({
      title: `Expire ${subject} in ${formatTTL(seconds * 1000)}?`, action: 'Set TTL',
      detail: 'It is deleted at that time, unless its TTL is changed again.',
    })) return
    await save(seconds)
  }
  const fields = { 'TTL in seconds, or empty for none': millis > 0 ? String(Math.ceil(millis / 1000)) : '' }
  return html`<${Form} fields=${fields} action="Set TTL" submit=${submit} onCancel=${onCancel}/>`
}

function HashField({ of: { db, name }, id, value, save }) {
  const field = ['FIELDS', 1, id], ttl = useLoad(() => read(db, 'HPTTL', name, ...field), [save])
  const saveValue = async bytes => {
    // FXX covers a field that expires during the transaction.
    const [saved] = await save(['HSETEX', name, 'FXX', 'KEEPTTL', ...field, bytes])
    if (saved == '0') throw new Error('Not saved: the field has expired.')
  }
  const saveTTL = seconds => save(seconds ? ['HEXPIRE', name, seconds, ...field] : ['HPERSIST', name, ...field])
  return html`
    <${Value} value=${value} save=${saveValue}/>
    ${ttl.data && html`<${TTLForm} subject=${'the field ' + preview(id)} millis=${+ttl.data[0]} save=${saveTTL}/>`}
    <${Failure} error=${ttl.error}/>`
}

function Position({ of: { db, name }, id, value, save }) {
  const { data, error } = useLoad(() => read(db, 'GEOPOS', name, id), [value])
  const [Longitude, Latitude] = data?.[0] ?? []
  return data ? html`
    <${Form} fields=${{ Longitude, Latitude }} action="Save"
      submit=${(...position) => save(['GEOADD', name, 'XX', ...position.map(fromText), id])}/>` :
    html`<${Failure} error=${error}/>`
}

// StreamEntry shows only one large or compressed value at a time, because each can take many megabytes to format.
function StreamEntry({ value: [[, fields]] }) {
  const all = pairs(fields), [opened, setOpened] = useState(0)
  const isSmall = value => value.length <= MAX_SMALL_VALUE && !isGzip(value)
  return html`
    ${all.slice(0, MAX_SHOWN_FIELDS).map(([field, value], i) => html`
      <h3 class="mono">${preview(field)}</h3>
      ${i == opened || isSmall(value) ? html`<${Value} value=${value}/>` : html`
        <p><${LinkButton} onClick=${() => setOpened(i)}>Show the value<//></p>`}`)}
    <p class="muted">
      ${all.length > MAX_SHOWN_FIELDS && `Only ${MAX_SHOWN_FIELDS} of ${formatCount(all.length)} fields are shown. `}
      The entries of a stream cannot be changed.
    </p>`
}

function SetMember({ of: { db, name }, id, save }) {
  const rename = async bytes => {
    if (bytes == id) return
    if (await read(db, 'SISMEMBER', name, bytes) == 1) throw new Error('Not saved: the set already has that member.')
    // SADD comes first, because removing the only member would delete the key and its TTL.
    await save(['SADD', name, bytes], ['SREM', name, id])
  }
  return html`<${Value} value=${id} save=${rename}/>`
}

function Vector({ of: { db, name }, id, value, save }) {
  const { data, error } = useLoad(async () => (await readReplies(db, [
    ['VEMB', name, id], ['VSIM', name, 'ELE', id, 'WITHSCORES', 'COUNT', NEIGHBORS + 1],
  ])).map(valueOf), [])
  const vector = data?.[0] ?? [], neighbors = pairs(data?.[1] ?? []).filter(([other]) => other != id)
  const components = vector.slice(0, MAX_SHOWN_COMPONENTS).map(component => +(+component).toPrecision(4)).join(', ')
  return html`
    <h3>Attributes</h3>
    <${Value} value=${value ?? ''} save=${bytes => save(['VSETATTR', name, id, bytes])}/>
    <h3>Vector</h3>
    <p class="mono">${components}${vector.length > MAX_SHOWN_COMPONENTS && ', …'}</p>
    <${Table} columns=${['Nearest neighbors', 'Similarity']}
      rows=${neighbors.slice(0, NEIGHBORS).map(([other, score]) => [preview(other), (+score).toFixed(4)])}/>
    <${Failure} error=${error}/>`
}

const vectorInfo = async ({ db, name }) => Object.fromEntries(pairs(await read(db, 'VINFO', name)))

const zset = {
  sizeCommand: 'ZCARD', unit: ['member'], columns: ['Member', 'Score'], search: 'pattern', page: memberPage,
  read: (name, id) => ['ZSCORE', name, id],
  remove: (name, id) => [['ZREM', name, id]],
  addFields: ['Member', 'Score'], add: ({ name }, id, score) => ['ZADD', name, score, id],
  Element: ({ of: { name }, id, value, save }) => html`
    <${Form} fields=${{ Score: value }} action="Save"
      submit=${score => save(['ZADD', name, 'XX', fromText(score), id])}/>`,
}

// COORDINATES is another view of a sorted set, whose scores may be positions.
export const COORDINATES = {
  ...zset, columns: ['Member', 'Longitude, latitude'], Element: Position,
  async page(key, page) {
    const [rows, next] = await memberPage(key, page)
    const format = position => position?.map(degrees => (+degrees).toFixed(6)).join(', ') ?? ''
    const positions = async ids => (await read(key.db, 'GEOPOS', key.name, ...ids)).map(format)
    return [await addColumn(rows.map(({ id }) => ({ id, cells: [] })), positions), next]
  },
  addFields: ['Member', 'Longitude', 'Latitude'],
  add: ({ name }, id, longitude, latitude) => ['GEOADD', name, longitude, latitude, id],
}

// COLLECTIONS describes each type. An element's id is its name, index or entry ID.
//   search     is 'pattern' if pages can be filtered by a pattern, and otherwise the label of a starting position.
//   page       returns the rows of a page, each {id, cells}, and the next cursor or null. The first cursor is ''.
//   read       is the command for an element's value, and contains is one for its existence if read does not tell.
//   remove     has the commands that delete an element.
//   add        is the command that adds one from the addFields. The first of them is the id, unless appends is set.
//   Element    shows an element. Its save runs commands if the element is unchanged; they must keep every TTL.
export const COLLECTIONS = {
  hash: {
    sizeCommand: 'HLEN', unit: ['field'], columns: ['Field', 'Value', 'TTL'], search: 'pattern',
    async page(key, page) {
      const [found, next] = await scanPage('HSCAN', key, page)
      const ttls = async ids => (await read(key.db, 'HPTTL', key.name, 'FIELDS', ids.length, ...ids)).map(formatTTL)
      return [await addColumn(toRows(pairs(found)), ttls), next]
    },
    read: (name, id) => ['HGET', name, id],
    remove: (name, id) => [['HDEL', name, id]],
    addFields: ['Field', 'Value'], add: ({ name }, id, value) => ['HSET', name, id, value],
    Element: HashField,
  },
  list: {
    sizeCommand: 'LLEN', unit: ['element'], columns: ['Index', 'Value'], search: 'Start at index',
    async page(key, page) {
      const [found, next] = await rankPage(key, page, 1, 'LRANGE')
      return [toRows(found.map((value, i) => [String(+page.cursor + i), value])), next]
    },
    read: (name, id) => ['LINDEX', name, id],
    remove(name, id) {
      // No command removes by index, so the element is first replaced with a unique marker.
      const marker = 'deleted:' + crypto.getRandomValues(new Uint32Array(4)).join('-')
      return [['LSET', name, id, marker], ['LREM', name, 1, marker]]
    },
    addFields: ['Value to append'], appends: true, add: ({ name }, value) => ['RPUSH', name, value],
    Element: ({ of: { name }, id, value, save }) => html`
      <${Value} value=${value} save=${bytes => save(['LSET', name, id, bytes])}/>`,
  },
  set: {
    sizeCommand: 'SCARD', unit: ['member'], columns: ['Member'], search: 'pattern',
    async page(key, page) {
      const [found, next] = await scanPage('SSCAN', key, page)
      return [toRows(found.map(member => [member])), next]
    },
    contains: (name, id) => ['SISMEMBER', name, id],
    remove: (name, id) => [['SREM', name, id]],
    addFields: ['Member'], add: ({ name }, id) => ['SADD', name, id],
    Element: SetMember,
  },
  zset,
  stream: {
    sizeCommand: 'XLEN', unit: ['entry', 'entries'], columns: ['ID, newest first', 'Fields', 'Added'],
    search: 'Start at ID',
    async page({ db, name }, { cursor, count }) {
      const entries = await read(db, 'XREVRANGE', name, cursor || '+', '-', 'COUNT', count + 1)
      const summary = fields => pairs(fields.slice(0, 20)).map(pair => pair.map(preview).join(': ')).join(', ')
      const toRow = ([id, fields]) => ({ id, cells: [summary(fields), formatTimeOrDate(parseInt(id))] })
      return [entries.slice(0, count).map(toRow), entries[count]?.[0]]
    },
    read: (name, id) => ['XRANGE', name, id, id],
    remove: (name, id) => [['XDEL', name, id]],
    addFields: ['Field', 'Value'], appends: true, add: ({ name }, field, value) => ['XADD', name, '*', field, value],
    Element: StreamEntry,
  },
  array: {
    sizeCommand: 'ARCOUNT', unit: ['element'], columns: ['Index', 'Value'], search: 'Start at index',
    async page({ db, name }, { cursor, count }) {
      const entries = await read(db, 'ARSCAN', name, cursor || '0', MAX_ARRAY_INDEX, 'LIMIT', count + 1)
      return [toRows(entries.slice(0, count)), entries[count]?.[0]]
    },
    read: (name, id) => ['ARGET', name, id],
    remove: (name, id) => [['ARDEL', name, id]],
    addFields: ['Index', 'Value'], add: ({ name }, id, value) => ['ARSET', name, id, value],
    Element: ({ of: { name }, id, value, save }) => html`
      <${Value} value=${value} save=${bytes => save(['ARSET', name, id, bytes])}/>`,
  },
  vectorset: {
    sizeCommand: 'VCARD', unit: ['element'], columns: ['Element', 'Attributes'], search: 'Start at element',
    async describe(key) {
      const info = await vectorInfo(key)
      return `${info['vector-dim']} dimensions, ${info['quant-type']}`
    },
    async page({ db, name }, { cursor, count }) {
      const ids = await read(db, 'VRANGE', name, cursor ? '[' + cursor : '-', '+', count + 1)
      const attributes = async named => (await readReplies(db, named.map(id => ['VGETATTR', name, id])))
        .map(valueOf).map(text => text ? preview(text) : '')
      const rows = await addColumn(toRows(ids.slice(0, count).map(id => [id])), attributes)
      return [rows, ids[count]?.prefix ?? ids[count]]
    },
    read: (name, id) => ['VGETATTR', name, id],
    contains: (name, id) => ['VISMEMBER', name, id],
    remove: (name, id) => [['VREM', name, id]],
    addFields: ['Element', 'Vector, as in 0.5, 1'],
    async add(key, id, vector) {
      const info = await vectorInfo(key), values = vector.split(/[\s,]+/).filter(Boolean)
      const options = [QUANTIZATIONS[info['quant-type']], 'M', info['hnsw-m']] // These must match the set.
      return ['VADD', key.name, 'VALUES', values.length, ...values, id, ...options]
    },
    Element: Vector,
  },
}
